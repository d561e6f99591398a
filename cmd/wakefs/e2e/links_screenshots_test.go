//go:build screenshots

package e2e

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestScreenshotsOfUploadLinks(t *testing.T) {
	n := startNode(t, "--web", testkit.Addr(t))
	b := newBrowser(t)
	n.ok("user", "add", "ada")
	link := n.addLink("/inbox/acme", "--user", "ada", "--size", "2MiB")
	b.logIn(n)
	b.open(strings.TrimPrefix(link, b.site))
	b.shoot("drop")

	b.drop("#drop .zone", makeTree(t, 12))
	b.see("#drop-verdict", "Done")
	b.shoot("drop-done")

	dir := t.TempDir()
	saveFiles(t, dir, map[string]string{"holiday.mp4": randomText(1, 3<<20)})
	b.tolerate("status of 413")
	b.drop("#drop .zone", dir+"/holiday.mp4")
	b.see("#drop-verdict", "Only")
	b.shoot("drop-refused")

	b.open("/links/inbox/acme")
	b.shoot("links")
}
