package e2e

import (
	"strings"
	"testing"
)

// TestMTUBlackHole checks that a path which silently drops large packets is used with small ones.
func TestMTUBlackHole(t *testing.T) {
	boxes, link := bridgedBoxes(t, 2)
	for i, b := range boxes {
		// without this, the bridge would pass merged segments
		b.ok("ip link set eth0 gso_max_segs 1")
		link("ip link set p%d mtu 1300", i)
	}
	boxes[0].up("wakefs up --data /srv/node --mount /mnt/wakefs --disk /disk1 --listen 10.0.0.1:7400")
	token := strings.TrimSpace(boxes[0].ok("wakefs token add --all-files --data /srv/node"))
	boxes[1].up("wakefs mount 10.0.0.1:7400 /mnt/wakefs --state /srv/state --token " + token)
	boxes[1].ok("wakefs umount /mnt/wakefs")
	boxes[1].up("wakefs mount 10.0.0.1:7400 /mnt/wakefs --state /srv/state") // already admitted
	sum := boxes[1].ok("head -c 300000 /dev/urandom > /mnt/wakefs/large && sha256sum < /mnt/wakefs/large")
	if got := boxes[0].ok("sha256sum < /mnt/wakefs/large"); got != sum {
		t.Errorf("the file arrived as %s, not %s", got, sum)
	}
}
