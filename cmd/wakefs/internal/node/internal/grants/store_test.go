package grants

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/worker"
)

// open returns a store on a node that refuses one destination.
func open(t *testing.T, dir disk.FS, refused string) *Store {
	t.Helper()
	s, err := Open(Options{
		Dir: dir, Log: slog.New(slog.DiscardHandler),
		Apply: func(Settings, *worker.Programs) error { return nil },
		Build: func(s Settings) (*worker.Programs, error) {
			if slices.Contains(s.TCP, refused) {
				return nil, errors.New("refused")
			}
			return worker.AllowPrograms(s.Run, s.RunPath)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAGrantThatNoLongerPassesIsWithheld(t *testing.T) {
	dir := disk.NewMem()
	rights := []admin.Right{{Kind: admin.GrantTCP, Value: "a:1"}, {Kind: admin.GrantTCP, Value: "b:1"}}
	if err := open(t, dir, "").Add("f", rights, "root"); err != nil {
		t.Fatal(err)
	}

	s := open(t, dir, "a:1")
	if got := s.Settings().TCP; !slices.Equal(got, []string{"b:1"}) {
		t.Errorf("in effect: %q", got)
	}
	if err := s.Add("g", rights, "root"); err == nil {
		t.Error("a refused right was granted")
	}
	if list := s.List(); len(list) != 2 || list[0].Problem != "refused" || list[1].Problem != "" {
		t.Errorf("the list is %+v", list)
	}
}

func TestWhatFlagsGive(t *testing.T) {
	flags := Settings{
		Run:  []string{"sh", "py=/opt/py"},
		HTTP: []string{"public", "https://*.example.com/", "https://example.org/a/"},
	}
	for right, want := range map[admin.Right]bool{
		{Kind: admin.GrantRun, Value: "sh"}:                            true,
		{Kind: admin.GrantRun, Value: "py"}:                            true,
		{Kind: admin.GrantRun, Value: "py=/opt/py"}:                    true,
		{Kind: admin.GrantRun, Value: "sh=/opt/sh"}:                    false,
		{Kind: admin.GrantHTTP, Value: "https://example.org/a/b"}:      true,
		{Kind: admin.GrantHTTP, Value: "https://example.org/"}:         false,
		{Kind: admin.GrantHTTP, Value: "https://private.example.com/"}: false,
	} {
		if got := flags.flagsGive(right); got != want {
			t.Errorf("%v: got %v", right, got)
		}
	}
}
