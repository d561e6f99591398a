package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// TestCommandsOnFollower checks that commands which access files through the data directory also
// work on a node that does not lead.
func TestCommandsOnFollower(t *testing.T) {
	boxes, _ := bridgedBoxes(t, 2)
	boxes[0].up("wakefs up --data /srv/wakefs --mount /mnt/wakefs --disk /disk1 --listen 10.0.0.1:7400")
	token := strings.TrimSpace(boxes[0].ok("wakefs token add --role node --data /srv/wakefs"))
	boxes[1].up(fmt.Sprintf("wakefs up --data /srv/wakefs --mount /mnt/wakefs --disk /disk1 --join 10.0.0.1:7400 --token %s",
		token))
	for i, b := range boxes {
		b.ok(fmt.Sprintf("echo %d > /srv/f%d && wakefs cp --data /srv/wakefs /srv/f%d wakefs:/", i, i, i))
		b.up("wakefs mount /srv/wakefs /srv/beside")
		if got := b.ok(fmt.Sprintf("cat /srv/beside/f%d", i)); got != fmt.Sprintln(i) {
			t.Errorf("machine %d has %q", i+1, got)
		}
	}
}
