package command

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A command in an image gets a new sandbox for each call, since the overlay would keep its changes.
// That sandbox is always a user namespace. On a node that is root it has image.IDCount users, and
// otherwise one, who has the ID of the image's USER.

// ImageOwner returns the user and group to whom the files of images must belong, or -1 if that is
// the node's own user; see image.Options. All containers have the same IDs, since calls share these
// files.
func ImageOwner() int { return imageOwner() }

var imageOwner = sync.OnceValue(func() int {
	if os.Geteuid() == 0 && hasIDs("uid_map", image.FirstID, image.IDCount) && hasIDs("gid_map", image.FirstID, image.IDCount) {
		return image.FirstID
	}
	if uid, isOwn := availableUser(nobodyUID); !isOwn {
		return uid
	}
	return -1
})

// defaultImagePath is the PATH that Docker gives an image without one.
const defaultImagePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

func (l *Launcher) startInImage(spec *Spec, call Call) (*Process, error) {
	typedAs := spec.Terminal
	if typedAs == nil || typedAs.Record != "" || spec.State != "" || len(spec.From) == 0 {
		return nil, permanentf("a function with //wake:image runs its command with RunJob, for a file, and without State or Record")
	}
	c := script.Container{Folders: spec.Paths, Volumes: typedAs.Volumes, Line: typedAs.Line, File: spec.From[0], Out: spec.Results}
	mounts, err := c.Mounts()
	if err != nil {
		return nil, wake.Permanent(err)
	}
	t, err := typedOf(spec, call)
	if err != nil {
		return nil, err
	}

	key := image.Key{Digest: spec.Image, Owner: call.Owner}
	tree, unuse := l.Images.Use(key)
	if tree == nil {
		return nil, &SandboxError{errors.New("this node has not unpacked the function's image")}
	}

	p, err := newContainer(tree, spec, call)
	if err != nil {
		unuse()
		return nil, wake.Permanent(err)
	}
	p.unuse, t.inImage = unuse, true
	for _, v := range mounts {
		p.plan.Image.Volumes = append(p.plan.Image.Volumes, sandboxinit.Volume{Path: v.Path, Folder: v.Folder, ReadOnly: v.ReadOnly})
		t.mounted = append(t.mounted, v.Folder)
	}
	return p.launch(l, spec, call, t)
}

// newContainer returns a process that has not started, and that has no volumes yet.
func newContainer(tree *image.Tree, spec *Spec, call Call) (*Process, error) {
	user, err := tree.User(spec.User)
	if err != nil {
		return nil, err
	}

	defaults := []string{"PATH=" + defaultImagePath, "HOME=" + user.Home, "HOSTNAME=wakefs"}
	p := newProcess(&sandboxinit.Job{
		File: spec.Args[0], Args: spec.Args, Dir: path.Join("/", cmp.Or(spec.Dir, tree.Config.WorkingDir)),
		Env: lastValues(slices.Concat(defaults, tree.Config.Env, spec.Env)),
	}, spec, call)

	p.sandbox = &sandbox{born: time.Now(), plan: &sandboxinit.Plan{
		UID: user.UID, UserNS: true, TmpSize: call.Limits.Memory, Tasks: maxTasks(),
		Network: planNetwork(true, spec.TCP), PIDStart: sandboxinit.NextPIDStart(),
		Image: &sandboxinit.Image{
			Tree: tree.Root, GID: user.GID, Groups: user.Groups, Folders: tree.Config.Volumes,
			IsForeign: ImageOwner() >= 0, HasUsers: ImageOwner() == image.FirstID,
		},
	}}
	p.plan.Network.SeemsConnected = len(spec.TCP) > 0
	return p, nil
}

// adjustForImage completes the user namespace. The node's own ID is not in that of a root node.
func adjustForImage(sys *syscall.SysProcAttr, i *sandboxinit.Image) {
	sys.GidMappings[0].ContainerID = i.GID
	sys.AmbientCaps = slices.Concat(sys.AmbientCaps, sandboxinit.ContainerCapabilities, []uintptr{unix.CAP_SYS_PTRACE})
	if i.IsForeign {
		owner := ImageOwner()
		sys.UidMappings[0].HostID, sys.GidMappings[0].HostID, sys.GidMappingsEnableSetgroups = owner, owner, true
	}
	if i.HasUsers {
		all := []syscall.SysProcIDMap{{HostID: image.FirstID, Size: image.IDCount}}
		sys.UidMappings, sys.GidMappings = all, all
	}
}

// errKeepsChangingUser is not permanent, since a node that is root may take the next attempt.
var errKeepsChangingUser = errors.New("it keeps starting itself as another user, and a container has only one unless wakefs " +
	"runs as root; to start it as that user, " + repeatNew + " --user NAME")

// checkTasks limits a container's processes and threads. RLIMIT_NPROC counts each user apart.
func (p *Process) checkTasks(tasks uint64) {
	if limit := 2 * p.plan.Tasks; p.plan.Image != nil && tasks > limit {
		p.fail(fmt.Errorf("its users together have more than %d processes and threads; let it start fewer", limit))
	}
}

// detachLayers returns the further descriptors of an init process, also after an error.
func detachLayers(p *sandboxinit.Plan) (layers []*os.File, err error) {
	if p.Image == nil || !p.Image.IsForeign {
		return nil, nil
	}

	for _, dir := range []string{p.Image.Tree, p.Scratch} {
		if dir == "" {
			continue
		}
		fd, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		if err != nil {
			return layers, fmt.Errorf("bind %s: %w", dir, err)
		}
		layers = append(layers, os.NewFile(uintptr(fd), dir))

		// Otherwise the sandbox's mounts on it would appear on the machine.
		if err := unix.MountSetattr(fd, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Propagation: unix.MS_PRIVATE}); err != nil {
			return layers, fmt.Errorf("bind %s: %w", dir, err)
		}
	}
	return layers, nil
}

// ProbeImages builds a container from an image without files, with or without scratch space.
func (l *Launcher) ProbeImages(withScratch bool) error {
	tree, err := l.Images.Empty()
	if err != nil {
		return err
	}
	spec := &Spec{Args: []string{"none"}}
	if withScratch {
		spec.Scratch = 1 << 20
	}

	call := Call{Lock: new(sync.Mutex), Limits: Limits{CPU: time.Minute, Memory: 64 << 20}}
	p, err := newContainer(tree, spec, call)
	if err != nil {
		return err
	}
	if _, err := p.launch(l, spec, call, nil); err != nil {
		return err
	}
	// A container that works gets as far as looking for the program.
	if _, err := p.Wait(); p.result.Sandbox || !errors.Is(err, unix.ENOENT) {
		return err
	}
	return nil
}

// finishContainer looks at what a container that has ended has written outside its volumes.
func (p *Process) finishContainer() {
	var memory unix.Statfs_t
	if unix.Fstatfs(p.dirs[1], &memory) == nil && (memory.Bfree == 0 || memory.Ffree == 0) {
		p.fail(ErrMemory) // the program may have gone on after a write that has failed
	}

	hasResult := slices.ContainsFunc(p.view.nodes[1:], func(n *node) bool { return (n.written || n.created) && n.path() != "" })
	if hasResult || p.result.Status != 0 || p.view.typed == nil || p.view.typed.savesOutput {
		return
	}
	if paths, count := filesOutside(p.tmps()); count > 0 {
		p.notes = append(p.notes, fmt.Sprintf("wrote no file into wakefs, and left %s in the container, which is discarded; "+
			"to keep a folder, %s --volume '{out}:FOLDER'", someOf(paths, count), repeatNew))
	}
}

// filesOutside returns the first files with content in some of a container's directories, and
// their number. Hidden files and caches do not count.
func filesOutside(dirs []string) (paths []string, count int) {
	const maxSearched = 10_000

	searched := 0
	for _, dir := range dirs {
		// No process is left that could put a link in the way, and the function returns no error.
		_ = fs.WalkDir(os.DirFS(dir), ".", func(at string, e fs.DirEntry, err error) error {
			searched++
			p := pathInContainer(at)
			switch {
			case searched > maxSearched:
				return fs.SkipAll
			case err != nil || at == ".":
				return nil
			case e.IsDir() && (e.Name()[0] == '.' || isCache(p) || p == "/var/cache"):
				return fs.SkipDir
			}

			info, err := e.Info()
			if err == nil && info.Mode().IsRegular() && info.Size() > 0 && e.Name()[0] != '.' && !slices.Contains(sandboxinit.HostFiles, p) {
				record(&paths, p)
				count++
			}
			return nil
		})
	}
	return paths, count
}

// pathInContainer returns the path of a name in one of sandbox.tmps.
func pathInContainer(name string) string {
	return "/" + strings.TrimPrefix(name, sandboxinit.UpperDir+"/")
}

// adviseInImage is Policy.Advice for a container.
func adviseInImage(failure string) string {
	switch {
	case noNetwork.MatchString(failure):
		return "; a container reaches only the servers that its function declares: " + repeatNew + " --server HOST:PORT, and run " + allowCommand
	case complaint.MatchString(failure):
		return "; a container has its image, and of wakefs the function's folders and what --volume names, such as --volume '{dir}:/data'"
	}
	return ""
}
