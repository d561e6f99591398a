package datadir

import (
	"os"
	"strings"
	"testing"
)

func TestCheckMounted(t *testing.T) {
	dir := Resolve(t.TempDir())
	if err := os.Mkdir(dir+"/my volume", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("my volume", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	fstab := strings.ReplaceAll(`UUID=1 / ext4 defaults 0 1
proc /proc proc defaults
/dev/sda2 none swap sw
#/dev/sdb DIR/retired ext4 defaults
/dev/sdc DIR/my\040volume/ ext4 nofail
/dev/sdd DIR/absent ext4 nofail
`, "DIR", dir)
	for path, refused := range map[string]bool{
		dir + "/my volume": true, dir + "/my volume/wakefs": true, dir + "/link/wakefs": true, dir + "/absent/d": true,
		dir + "/my volume2": false, dir + "/retired": false, dir: false, "/proc/sys": false,
	} {
		if err := checkMounted(fstab, []string{path}); (err != nil) != refused {
			t.Errorf("%s: %v", path, err)
		}
	}
}
