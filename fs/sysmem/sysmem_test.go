package sysmem

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

const (
	mib = 1 << 20
	// arcstats describes a cache that can give back a pebibyte.
	arcstats = "name type data\nc_min 4 100\nsize 4 1125899906842724\nl2_size 4 1\n"
)

func TestMeasure(t *testing.T) {
	const (
		meminfo = "MemTotal: 2097152 kB\nMemAvailable: 1048576 kB\nSwapFree: 102400 kB\n"
		unified = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw\n"
		stat    = "anon 104857600\nfile 209715200\nshmem 10485760\nslab_reclaimable 52428800\n"
	)
	for name, c := range map[string]struct {
		files            map[string]string
		total, available int64 // MiB
	}{
		"no cgroup": {map[string]string{}, 2048, 1124},
		"no limit": {map[string]string{
			"proc/self/cgroup": "0::/a\n", "proc/self/mountinfo": unified, "sys/fs/cgroup/a/memory.max": "max\n",
		}, 2048, 1124},
		"container": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": unified,
			"sys/fs/cgroup/memory.max": "419430400\n", "sys/fs/cgroup/memory.stat": stat,
		}, 400, 290},
		"MemoryHigh": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": unified, "sys/fs/cgroup/memory.max": "838860800\n",
			"sys/fs/cgroup/memory.high": "419430400\n", "sys/fs/cgroup/memory.stat": stat,
		}, 400, 290},
		"LXC on a host with ZFS": {map[string]string{"proc/spl/kstat/zfs/arcstats": arcstats}, 2048, 1124},
		"LXC, whose meminfo shows its limit": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": unified,
			"sys/fs/cgroup/memory.max": "2147483648\n", "sys/fs/cgroup/memory.stat": "anon 1073741824\n",
		}, 2048, 1024},
		"a limit further up": {map[string]string{
			"proc/self/cgroup": "0::/unit/node\n", "proc/self/mountinfo": unified,
			"sys/fs/cgroup/unit/node/memory.max": "max\n",
			"sys/fs/cgroup/unit/memory.max":      "419430400\n", "sys/fs/cgroup/unit/memory.stat": stat,
		}, 400, 290},
		"a container with version 1": {map[string]string{
			"proc/self/cgroup": "5:cpu:/docker/c\n4:memory:/docker/c\n0::/\n",
			"proc/self/mountinfo": "31 24 0:27 /docker/c /sys/fs/cgroup/cpu ro - cgroup cgroup rw,cpu\n" +
				"32 24 0:28 /docker/c /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "536870912\n",
			"sys/fs/cgroup/memory/memory.stat":           "rss 1\ntotal_cache 209715200\ntotal_rss 104857600\n",
		}, 512, 412},
	} {
		root := t.TempDir()
		c.files["proc/meminfo"] = meminfo
		for path, text := range c.files {
			path = filepath.Join(root, path)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}

		total, available := machineAt(root).Measure()
		if total != c.total*mib || available != c.available*mib {
			t.Errorf("%s: %d of %d MiB are available, want %d of %d", name, available/mib, total/mib, c.available, c.total)
		}
	}
}

func TestCacheOfZFSCountsOnItsHost(t *testing.T) {
	root := t.TempDir()
	zfs := filepath.Join(root, "proc/spl/kstat/zfs")
	meminfo := filepath.Join(root, "proc/meminfo")
	err := errors.Join(
		os.MkdirAll(zfs, 0o755),
		os.WriteFile(filepath.Join(zfs, "arcstats"), []byte(arcstats), 0o644),
		os.Symlink("/proc/version", meminfo), // the kernel's own, also in a container
	)
	m := machineAt(root)
	err = errors.Join(err, os.Remove(meminfo), os.WriteFile(meminfo, []byte("MemAvailable: 1 kB\n"), 0o644))
	if err != nil {
		t.Fatal(err)
	}

	if _, available := m.Measure(); available != 1<<50+1024 {
		t.Errorf("%d bytes are available", available)
	}
}

func TestLimitFollowsLiveData(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	LimitHeap(64 * mib)
	awaitLimit := func(least, most int64) {
		testkit.Eventually(t, "the limit follows", func() error {
			runtime.GC()
			if limit := debug.SetMemoryLimit(-1); limit < least || limit > most {
				return fmt.Errorf("it is %d MiB, want %d to %d", limit/mib, least/mib, most/mib)
			}
			return nil
		})
	}

	live := make([]byte, 200*mib)
	awaitLimit(240*mib, 280*mib)
	runtime.KeepAlive(live)

	awaitLimit(64*mib, 64*mib)
}
