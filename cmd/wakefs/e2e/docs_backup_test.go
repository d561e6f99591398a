package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestBackupGuide pastes Backup into a site that burns down, is restored from its bucket, and then
// loses its data directory.
func TestBackupGuide(t *testing.T) {
	bucket, site := startBucket(t), newNode(t)
	disk1, disk2 := site.dir+"/disk1", site.dir+"/disk2"
	site.flags = []string{"--disk", disk1, "--disk", disk2}
	site.start()
	for i := range 3 {
		site.write(fmt.Sprintf("photos/%d.jpg", i+1), randomText(byte(i), 1<<20))
	}
	photos := treeOf(t, site.path("photos"))

	credentials := []string{"AWS_ACCESS_KEY_ID=" + bucket.key.ID, "AWS_SECRET_ACCESS_KEY=" + bucket.key.Secret, "AWS_SESSION_TOKEN="}
	shell := shownAs(site.shell(credentials...), []string{
		"https://s3.example.com/bucket", bucket.key.Endpoint + "/copy",
		"/srv/wakefs", site.data,
		" /disk", " " + site.dir + "/disk",
	}, []string{
		`\d{6}_[\d_.-]+Z`, "000001_2026-12-30_08.29.42Z",
		`point is .* old`, "point is 0s old",
		`\d+ stripes, \d+ shards`, "3 stripes, 6 shards",
		`term \d+, index \d+`, "term 2, index 76",
	})
	defer shell("wakefs umount drill.mnt") // if the drill has failed

	followGuide(t, "BACKUP.md", site.dir, shell, func(b docBlock) {
		switch {
		case b.heading == "After a fire" && strings.Contains(b.text, "$ wakefs restore"):
			site.kill()
			destroy(t, site.data, disk1, disk2)
		case strings.Contains(b.text, "--take-over"), strings.Contains(b.text, "$ wakefs fsck"):
			site.start()
			site.hasTree("photos", photos)
		case b.heading == "Restoring the metadata":
			site.stop()
			mustMove(t, site.data, site.dir+"/lost")
			succeed(t, os.Mkdir(site.data, 0o700))
			mustMove(t, site.dir+"/lost/trust.json", site.data+"/trust.json")
		case b.heading == "When the quorum is lost":
			site.stop()
		}
	})
}
