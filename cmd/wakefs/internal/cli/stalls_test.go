package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestLongCallNamesAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var out strings.Builder
		stop := reportStall(t.Context(), &out, func(context.Context) (st admin.Status, _ error) {
			st.Attention = append(st.Attention, admin.Problem{Kind: admin.ProblemDiskFull, What: "other"})
			if time.Since(began) > time.Minute {
				st.Attention = append(st.Attention, admin.Problem{Kind: admin.ProblemWritesStalled, What: "a disk", Advice: "look"})
			}
			return st, nil
		})

		time.Sleep(time.Hour)
		stop()
		if out.String() != "still waiting: a disk; look\n" {
			t.Errorf("it has printed %q", out.String())
		}
	})
}

func TestNodeWithoutASocketIsNamed(t *testing.T) {
	dir := t.TempDir()
	files, err := disk.OpenReal(dir)
	if err != nil {
		t.Fatal(err)
	}
	lock, err := files.Lock("lock")
	if err != nil {
		t.Fatal(err)
	}

	if pid := holderOf(dir); pid != fmt.Sprint(os.Getpid()) {
		t.Errorf("the holder is %q", pid)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if pid := holderOf(dir); pid != "" {
		t.Errorf("afterwards, the holder is %q", pid)
	}
}
