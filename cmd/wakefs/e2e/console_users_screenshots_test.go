//go:build screenshots

package e2e

import (
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestScreenshotsOfUsers(t *testing.T) {
	testkit.NeedRoot(t)
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		t.Fatal(err)
	}
	p, b := startProxied(t), newBrowser(t)
	p.meetColleagues(b, func(name string) { b.shoot("people-" + name) })
}

func TestScreenshotsOfATeam(t *testing.T) {
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		t.Fatal(err)
	}
	newTeam(t, func(b *browser, name string) { b.shoot("team-" + name) }).work()
}

func TestScreenshotsOfOutcomes(t *testing.T) {
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		t.Fatal(err)
	}
	findBadFiles(t, func(b *browser, name string) { b.shoot("outcomes-" + name) })
}
