//go:build libraries

package e2e

import (
	"fmt"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// TestCompiledSample installs csv2parquet, and deploys a copy of it.
func TestCompiledSample(t *testing.T) {
	n := startNode(t, "--allow-run-files")
	n.exits(exitOK, "install csv2parquet --yes"+thisArch, "compiled")
	produce(t, n.dir, "sh", "-ec", `"$WAKEFS_BIN" function new mine --like csv2parquet
echo 'Out: /mine' > mine/mine.params
"$WAKEFS_BIN" function build mine`+thisArch+`
cp -r mine mnt/triggers/`)
	n.ok("function", "wait")

	n.write("inbox/a.csv", "zip,count\n007,1\n")
	n.ok("function", "wait")
	type row struct {
		Zip   string `parquet:"zip,optional"`
		Count int64  `parquet:"count,optional"`
	}
	for _, folder := range []string{"parquet", "mine"} {
		rows, err := parquet.ReadFile[row](n.path(folder, "a.parquet"))
		if err != nil || fmt.Sprint(rows) != "[{007 1}]" {
			t.Errorf("%s: %v, %v", folder, rows, err)
		}
	}
}
