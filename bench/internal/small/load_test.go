package small

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// TestSmallMachine is for a machine with 512 MB, and TestSmallContainer for a larger one.
func TestSmallMachine(t *testing.T)   { mixedLoad(t, "max") }
func TestSmallContainer(t *testing.T) { mixedLoad(t, "400M") }

// mixedLoad checks that nothing fails, and that the kernel kills nothing.
func mixedLoad(t *testing.T, limit string) {
	n := newNode(t, limit)
	files, err := strconv.Atoi(n.field(filepath.Join(n.data, "../files"), "")) // see the script fill
	must(t, err)
	statEvery, err := strconv.Atoi(n.field(filepath.Join(n.data, "../stat-every"), ""))
	must(t, err)

	load, err := Prepare(n.mount)
	must(t, err)
	n.stop()
	n.start()
	allowMoreTime(n)

	began := time.Now()
	must(t, load.Run(t.Context(), newS3Client(n), files, statEvery))
	n.run("function", "wait", "--timeout", "1h")
	if err := load.CheckThumbnails(); err != nil {
		t.Error(err)
	}

	if kills := n.field(filepath.Join(n.cgroup, "memory.events"), "oom_kill "); kills != "0" {
		t.Errorf("the kernel has killed %s processes", kills)
	}
	peak := n.field(fmt.Sprintf("/proc/%d/status", n.process.Process.Pid), "VmHWM:")
	t.Logf("with %d files, the load took %v, and the node at most %s", files, time.Since(began).Round(time.Second), peak)
}

// allowMoreTime raises the sample's budgets of time, which an emulated processor can exceed. Its
// budget of memory stays.
func allowMoreTime(n *node) {
	script := filepath.Join(n.mount, "triggers/thumbnail.go")
	text, err := os.ReadFile(script)
	must(n.t, err)
	times := regexp.MustCompile(`cpu=\S+ wall=\S+`)
	if !times.Match(text) {
		n.t.Fatalf("%s has no %s", script, times)
	}

	must(n.t, os.WriteFile(script, times.ReplaceAll(text, []byte("cpu=10m wall=30m")), 0))
	n.run("function", "wait", "--timeout", "1h")
}

func newS3Client(n *node) *s3test.Client {
	out := n.run("s3", "key", "add", "load", "--all-buckets")
	value := func(name string) string { return regexp.MustCompile(name + `=(\S+)`).FindStringSubmatch(out)[1] }
	return s3test.New("http://"+s3Address, value("AWS_ACCESS_KEY_ID"), value("AWS_SECRET_ACCESS_KEY"))
}
