package device

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestReplaceNeverBaresDirectory replaces dead mounts while a program creates a file. The file must
// not reach the directory, and the kernel must list the same mount as after mount(2).
func TestReplaceNeverBaresDirectory(t *testing.T) {
	testkit.NeedRoot(t)
	testkit.NeedFUSE(t)
	ways := map[string]func(string, *gofuse.MountOptions, uintptr, *slog.Logger) (int, func(), error){
		"the best way": replace, "before Linux 6.5": attachSealed,
	}
	o := &gofuse.MountOptions{
		FsName: "source", Name: "test", MaxWrite: 1 << 16, AllowOther: true, DirectMountStrict: true,
		Options: []string{"default_permissions"},
	}
	for name, way := range ways {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir := t.TempDir()
			unseal, err := sealCovered(dir)
			if err != nil {
				t.Skipf("needs a temporary directory that allows chattr +i: %v", err)
			}
			must(unseal())
			listed := func() [4]string {
				all, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) { return m.Mountpoint != dir, false })
				if err != nil || len(all) != 1 {
					t.Fatalf("%d mounts are listed: %v", len(all), err)
				}
				return [4]string{all[0].Source, all[0].FSType, all[0].Options, all[0].VFSOptions}
			}
			someFlags := []uintptr{0, unix.MS_NOATIME | unix.MS_NOSUID | unix.MS_NODEV, unix.MS_RDONLY | unix.MS_NOEXEC}
			for _, flags := range slices.Repeat(someFlags, 10) {
				fd, err := attach(dir, o, flags)
				must(err)
				t.Cleanup(func() { _ = Unmount(dir, true) }) // it is gone unless the test has failed
				must(unix.Close(fd))
				want := listed()
				var stopped atomic.Bool
				var creating sync.WaitGroup
				began := make(chan struct{})
				creating.Go(func() {
					close(began)
					for !stopped.Load() {
						_ = unix.Mknod(dir+"/file", unix.S_IFREG, 0)
					}
				})
				<-began
				fd, unseal, err := way(dir, o, flags, slog.Default())
				if err == nil {
					err = unix.Close(fd)
				}
				stopped.Store(true)
				creating.Wait()
				unseal()
				must(err)
				if got := listed(); got != want {
					t.Errorf("the mount is %q, want %q", got, want)
				}
				must(Unmount(dir, true))
				if _, err := os.Stat(dir + "/file"); !errors.Is(err, os.ErrNotExist) {
					t.Fatalf("looking for the file in the bare directory: %v", err)
				}
				must(errors.Join(os.Mkdir(dir+"/unsealed", 0o755), os.Remove(dir+"/unsealed")))
			}
		})
	}
}
