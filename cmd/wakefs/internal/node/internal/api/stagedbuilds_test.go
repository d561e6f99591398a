package api

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

func TestStagedBuildsStayWithinTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stagedBuilds{memory: 20_000}
		begin := func(size int64) (next admin.BuildPiece, err error) {
			b := &script.Build{Protocol: 1, Parts: []script.Part{{Arch: "amd64", Size: size, SHA256: strings.Repeat("0", 64)}}}
			next = admin.BuildPiece{ID: b.ID(), Offset: len(b.Head()), Data: make([]byte, size)}
			return next, s.add(admin.BuildPiece{ID: b.ID(), Data: []byte(b.Head())})
		}

		if _, err := begin(10_000); fs.KindOf(err) != fs.KindTooBig {
			t.Errorf("a build that never fits: %v", err)
		}
		if _, err := begin(6000); err != nil {
			t.Fatal(err)
		}
		if _, err := begin(5000); fs.KindOf(err) != fs.KindNoSpace {
			t.Errorf("beside one that has only begun: %v", err)
		}

		time.Sleep(keepStaged + time.Second)
		rest, err := begin(5000)
		if err != nil {
			t.Fatalf("after the other has expired: %v", err)
		}
		longer := rest
		longer.Data = append(longer.Data, 0)
		if err := s.add(longer); err != errDamagedBuild {
			t.Errorf("more than was announced: %v", err)
		}
		if err := s.add(rest); err != nil || len(s.take(rest.ID)) != rest.Offset+5000 {
			t.Errorf("the build is not whole: %v", err)
		}
	})
}
