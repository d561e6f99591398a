package registry

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestWarningOfRelease0100IsIgnored(t *testing.T) {
	const stored = `{"deployed":7,"owner":0,"problems":[
		{"name":"discards-input","text":"its command has removed","since":"2026-01-02T10:00:00Z","dismissed":true},
		{"name":"login","text":"it has expired","since":"2026-01-02T10:00:00Z"}]}`
	if list := decodeProblems([]byte(stored), &fs.Trigger{Deployed: 7}); len(list) != 1 || list[0].Name != "login" {
		t.Errorf("got %+v", list)
	}
}
