package dispatch

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
)

// TestFileOfSilentMountIsHeld suspends a mount while it writes. Whatever happens next, the function
// gets the file at most once.
func TestFileOfSilentMountIsHeld(t *testing.T) {
	testkit.Slow(t)
	resume := func(s *stage, w *testcluster.Writer) { s.Do(&fs.OpenSession{Resume: w.Cluster.Meta.Session()}) }
	for name, tt := range map[string]struct {
		then func(*stage, *testcluster.Writer)
		want []string
		held int
	}{
		"left alone": {func(*stage, *testcluster.Writer) {}, nil, 1},
		"retried": {func(s *stage, _ *testcluster.Writer) {
			s.Do(&fs.Requeue{IDs: []fs.InvocationID{s.letters()[0].ID}})
		}, []string{"1"}, 0},
		"unmarked": {func(s *stage, w *testcluster.Writer) {
			s.Do(&fs.SetXattr{Ino: w.Ino, Name: fs.UnfinishedXattr, Flags: fs.XattrRemove})
		}, []string{"1"}, 0},
		"continued": {func(s *stage, w *testcluster.Writer) {
			resume(s, w)
			w.Add("2")
			s.wantCollected()
			w.Close()
		}, []string{"12"}, 0},
		"closed": {func(s *stage, w *testcluster.Writer) {
			resume(s, w)
			w.Close()
		}, []string{"1"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, "ready /in/*", copies, func(t *testing.T, s *stage) {
				session, err := s.Home.OpenSession(t.Context(), fs.SessionMount.Name("laptop"))
				must(t, err)
				w := (&testcluster.Cluster{T: t, Meta: session, Files: s.Files}).Open("/in/a").Add("1")
				s.Do(&fs.CloseSession{ID: session.Session(), Suspend: true})

				s.wantCollected()
				if list := s.letters(); len(list) != 1 || !strings.Contains(list[0].Error, fs.MountEnded) {
					t.Fatalf("the dead letters are %+v", list)
				}

				tt.then(s, w)
				s.wantCollected(tt.want...)
				if list := s.letters(); len(list) != tt.held || len(s.waiting()) > 0 {
					t.Errorf("the dead letters are %+v, and %+v wait", list, s.waiting())
				}
				if got := s.Stats("f").Done; int(got) != len(tt.want) {
					t.Errorf("the function has run %d times", got)
				}
			})
		})
	}
}
