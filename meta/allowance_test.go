package meta

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func callTx(function string, ops ...fs.Op) *fs.Tx {
	return &fs.Tx{Chain: []string{"earlier", function}, Ops: append(ops, &fs.Ack{})}
}

// spend commits new files of 10,000 bytes until they are refused, and returns their bytes.
func (a *allowance) spend(function string) (bytes int) {
	tx := callTx(function, &fs.Create{}, &fs.Commit{Extents: []fs.Extent{{Inline: make([]byte, 10_000)}}})
	for a.covers(tx) {
		a.charge(tx, true)
		bytes += 10_000
	}
	return bytes
}

func TestAllowanceOnAFullDisk(t *testing.T) {
	var a allowance
	if a.covers(&fs.Tx{Ops: []fs.Op{&fs.Create{}}}) || a.covers(callTx("f", &fs.Clone{})) {
		t.Error("it covers a program's file, or a copy of any size")
	}

	for range 1000 { // which must save up nothing
		a.charge(callTx("f", &fs.Unlink{}), true)
	}
	if got := a.spend("f"); got < 400_000 || got > functionAllowance {
		t.Errorf("a function has written %d bytes", got)
	}

	for range 10 {
		a.charge(callTx("f", &fs.Create{}, &fs.Unlink{}), true)
	}
	if got := a.spend("f"); got > 0 {
		t.Errorf("replacing files has earned it %d bytes", got)
	}
	for range 10 {
		a.charge(callTx("f", &fs.Unlink{}), true)
	}
	if got := a.spend("f"); got == 0 || got > 50_000 {
		t.Errorf("removing ten files has earned it %d bytes", got)
	}

	others := 0
	for i := range 100 {
		others += a.spend(fmt.Sprint(i))
	}
	if others < functionAllowance || others > totalAllowance-functionAllowance {
		t.Errorf("other functions have written %d bytes", others)
	}

	a.charge(&fs.Tx{}, false)
	if a.spend("f") < 400_000 {
		t.Error("an earlier shortage still counts")
	}
}
