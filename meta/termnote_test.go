package meta

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

func TestMarksOfClosedFoldersEndWithAnEarlierRelease(t *testing.T) {
	const mark = state.ClosedFolderNotes + "f/2"
	for _, maintained := range []bool{true, false} {
		v := kv.NewMem()
		v.Set(state.NoteKey(mark), []byte{1})
		if maintained {
			v.Set(state.NoteKey(termNote), encodeTerm(0))
		}
		ops, err := takeOverNotes(v, 1)
		if err != nil {
			t.Fatal(err)
		}
		dropped := slices.ContainsFunc(ops, func(op fs.Op) bool {
			put, ok := op.(*fs.PutNote)
			return ok && put.Name == mark && len(put.Value) == 0
		})
		if dropped == maintained {
			t.Errorf("maintained %v: the mark is dropped: %v", maintained, dropped)
		}
	}
}
