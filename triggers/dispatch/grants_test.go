package dispatch

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/run"
)

func TestCallsGoWhereTheirNeedsAreMet(t *testing.T) {
	for _, tt := range []struct{ directives, grant, reason string }{
		{"//wake:allow tcp db:5432", "--allow-tcp db:5432",
			"no node may connect to db:5432: run `wakefs function allow f` on a node"},
		{"//wake:allow run sh\n//wake:allow loopback", "--allow-loopback", "a loopback network: run `wakefs function allow f`"},
		{"//wake:allow run sh\n//wake:budget scratch=1GiB", "--scratch DIR", "scratch space: run `wakefs function allow f --scratch DIR`"},
		{"//wake:allow run /tools/convert", "--allow-run-files", "kept in wakefs: run `wakefs function allow f`"},
	} {
		onStage(t, byName, func(t *testing.T, s *stage) {
			s.join("b", "sh")
			s.join("c", "sh", "--allow-tcp db:5433")
			s.function("f", tt.directives)
			s.arrive("f", 2)
			time.Sleep(5 * time.Second)
			s.wantStats("f", 0, 0, 0, 2)
			if why := s.waitFor("f", wait.Grant).Detail; !strings.Contains(why, tt.reason) {
				t.Errorf("the events wait because %s; want %s", why, tt.reason)
			}
			s.install("c", "sh", tt.grant)
			time.Sleep(5 * time.Second)
			s.wantRunning("f", "cc")
			time.Sleep(time.Minute)
			s.wantStats("f", 2, 0, 0, 0)
		})
	}
}

func TestChangedGrantsNeedNoPoll(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		s.join("b")
		s.function("f", "//wake:allow run sh")
		s.arrive("f", 1)
		time.Sleep(5 * time.Second)
		synctest.Wait()

		s.install("b", "sh")
		must(t, s.d.GrantsChanged(t.Context()))
		synctest.Wait()
		s.wantRunning("f", "b")
	})
}

func TestOwnershipOfProgramFiles(t *testing.T) {
	const ada, bob = 1001, 1002
	type part struct{ uid, gid, mode uint32 }
	root := part{0, 0, 0o755}
	for _, tt := range []struct {
		top          string
		user         uint32
		folder, file part
		refused      string
	}{
		{"tools", 0, root, root, ""},
		{"tools", ada, root, root, ""},
		{"tools", ada, part{ada, ada, 0o775}, part{ada, ada, 0o775}, ""},
		{"tools", 0, root, part{ada, ada, 0o755}, "/tools/x belongs to user 1001"},
		{"tools", 0, part{ada, ada, 0o755}, root, "/tools belongs to user 1001"},
		{"tools", ada, root, part{bob, bob, 0o755}, "/tools/x belongs to user 1002"},
		{"tools", ada, root, part{ada, ada, 0o757}, "every user may write /tools/x"},
		{"tools", 0, root, part{0, bob, 0o775}, "group 1002 may write"},
		{"tools", 0, part{0, bob, 0o775}, root, "group 1002 may write"},
		{"tools", 0, part{0, 0, 0o1777}, root, "every user may write /tools"},
		{"triggers", 0, part{0, 0, 0o1777}, root, ""},
		{"tools", 0, root, part{0, 0, 0o644}, "chmod +x"},
	} {
		c := newCluster(t)
		c.Do(&fs.SetAttr{Ino: fs.RootIno, Set: fs.SetMode | fs.SetUID, Mode: 0o755})
		program := "/" + tt.top + "/x"
		c.Write(program, "#!/bin/sh\n")
		at := fs.RootIno
		for i, p := range []part{tt.folder, tt.file} {
			a, err := c.Meta.Lookup(t.Context(), at, []string{tt.top, "x"}[i])
			must(t, err)
			at = a.Ino
			c.Do(&fs.SetAttr{Ino: at, Set: fs.SetMode | fs.SetUID | fs.SetGID, Mode: p.mode, UID: p.uid, GID: p.gid})
		}
		err := run.CheckProgramFile(t.Context(), c.Meta, tt.user, program)
		if (err == nil) != (tt.refused == "") || err != nil && !strings.Contains(err.Error(), tt.refused) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
