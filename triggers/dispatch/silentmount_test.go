package dispatch

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestFileOfSilentMountIsHeld suspends a mount while it writes. Whatever happens next, the function
// gets the file at most once.
func TestFileOfSilentMountIsHeld(t *testing.T) {
	testkit.Slow(t)
	resume := func(s *stage, w *writer) { s.do(&fs.OpenSession{Resume: w.c.meta.Session()}) }
	for name, tt := range map[string]struct {
		then func(*stage, *writer)
		want []string
		held int
	}{
		"left alone": {func(*stage, *writer) {}, nil, 1},
		"retried": {func(s *stage, _ *writer) {
			s.do(&fs.Requeue{IDs: []fs.InvocationID{s.letters()[0].ID}})
		}, []string{"1"}, 0},
		"unmarked": {func(s *stage, w *writer) {
			s.do(&fs.SetXattr{Ino: w.ino, Name: fs.UnfinishedXattr, Flags: fs.XattrRemove})
		}, []string{"1"}, 0},
		"continued": {func(s *stage, w *writer) {
			resume(s, w)
			w.add("2")
			s.wantCollected()
			w.close()
		}, []string{"12"}, 0},
		"closed": {func(s *stage, w *writer) {
			resume(s, w)
			w.close()
		}, []string{"1"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, "ready /in/*", copies, func(t *testing.T, s *stage) {
				session, err := s.home.OpenSession(t.Context(), fs.SessionMount.Name("laptop"))
				must(t, err)
				w := (&cluster{t: t, meta: session, files: s.files}).open("/in/a").add("1")
				s.do(&fs.CloseSession{ID: session.Session(), Suspend: true})

				s.wantCollected()
				if list := s.letters(); len(list) != 1 || !strings.Contains(list[0].Error, fs.MountEnded) {
					t.Fatalf("the dead letters are %+v", list)
				}

				tt.then(s, w)
				s.wantCollected(tt.want...)
				if list := s.letters(); len(list) != tt.held || len(s.waiting()) > 0 {
					t.Errorf("the dead letters are %+v, and %+v wait", list, s.waiting())
				}
				if got := s.stats("f").Done; int(got) != len(tt.want) {
					t.Errorf("the function has run %d times", got)
				}
			})
		})
	}
}
