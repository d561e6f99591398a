package sessions

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
)

func open(t *testing.T, dir disk.FS) *Store {
	t.Helper()
	s, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func begin(t *testing.T, s *Store, key string) string {
	t.Helper()
	token, err := s.Begin(key)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestLinkWorksOnceWithinTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, disk.NewMem())
		first, second := s.NewLink(), s.NewLink()
		time.Sleep(LinkLife - time.Second)
		if _, isSession := s.Find(first); isSession || !s.UseLink(first) || s.UseLink(first) || s.UseLink("") {
			t.Error("a link must log in exactly once")
		}
		time.Sleep(2 * time.Second)
		if s.UseLink(second) {
			t.Error("an expired link logs in")
		}
	})
}

func TestSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := disk.NewMem()
		s := open(t, dir)
		admin, oldest, ended := begin(t, s, ""), begin(t, s, "greedy"), begin(t, s, "other")
		for range maxEach {
			begin(t, s, "greedy")
		}
		if session, _ := s.Find(ended); s.End(session) != nil {
			t.Fatal("cannot log out")
		}
		s = open(t, dir)
		for token, want := range map[string]bool{admin: true, oldest: false, ended: false} {
			if _, ok := s.Find(token); ok != want || len(s.sessions) != maxEach+1 {
				t.Errorf("after a restart, a session is valid: %v, want %v; there are %d", ok, want, len(s.sessions))
			}
		}
		if b, err := disk.ReadFile(dir, file, maxFileSize); err != nil || bytes.Contains(b, []byte(admin)) {
			t.Errorf("the file has a token: %s, %v", b, err)
		}
		time.Sleep(Life)
		if _, ok := s.Find(admin); ok {
			t.Error("a session does not expire")
		}
	})
}
