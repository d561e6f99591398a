package sandboxinit

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// The root of a container is an overlay of its image, whose upper layer ends with the sandbox. Its
// volumes are binds of the view's folders. The image chooses where its links lead, so nothing is
// written or mounted through a name of the image until the machine's root is gone.

// An Image is the part of a plan that describes a container.
type Image struct {
	Tree    string // the machine's directory with the image's files
	GID     int    // of the program
	Groups  []int  // of the program; they need HasUsers
	Volumes []Volume
	Folders []string // those of the image's VOLUME

	// IsForeign says that the node is root, and that its own user is not in the user namespace. The
	// init process has yet to become a user of that, who may not be able to reach Tree and
	// Plan.Scratch. So it gets detached mounts of them as fdTree and fdScratch.
	IsForeign bool
	// HasUsers says that the user namespace has a range of IDs, and that the init process is its
	// root. Otherwise it has only the program's user and group; see oneuser.go.
	HasUsers bool
}

// credential returns whom a program must become at its start, or nil.
func (p *Plan) credential() *syscall.Credential {
	if p.Image == nil || !p.Image.HasUsers {
		return nil
	}

	user := &syscall.Credential{Uid: uint32(p.UID), Gid: uint32(p.Image.GID)}
	for _, gid := range p.Image.Groups {
		user.Groups = append(user.Groups, uint32(gid))
	}
	return user
}

// A Volume is a file or folder of the view at a path of the container.
type Volume struct {
	Path, Folder string
	ReadOnly     bool
}

// The directories in a container's memory or scratch space, which the node looks into.
const (
	UpperDir = "root"
	shmDir   = "dev/shm"
)

// The parts of a container lie in a mount at newRoot, which the overlay then covers.
const (
	lowerDir   = newRoot + "/lower"
	memoryDir  = newRoot + "/memory"
	scratchDir = newRoot + "/scratch"
	viewDir    = newRoot + "/view"
)

// A volumeError is the fault of the function, and not of the node.
type volumeError struct{ error }

// buildContainer is buildRoot for a plan with an image. It returns the device of the view.
func buildContainer(p *Plan, lacks *Message) (view uint64, err error) {
	b := newRootBuilder()
	b.takeLayers(p)
	b.detachContainersOwn()

	var fuse int
	b.do("mount FUSE", func() (err error) {
		fuse, err = openFUSE()
		return err
	})
	if p.Image.IsForeign {
		b.do("change the user", func() error {
			uid, gid := p.UID, p.Image.GID
			if p.Image.HasUsers {
				uid, gid = 0, 0
			}
			return errors.Join(syscall.Setgroups(nil), syscall.Setresgid(gid, gid, gid), syscall.Setresuid(uid, uid, uid))
		})
	}

	upper := b.mountLayers(p)
	b.do("mount FUSE", func() error {
		defer unix.Close(fuse)
		return mountFUSE(fuse, viewDir, 0, Message{})
	})
	b.do("look at the view", func() (err error) {
		view, err = deviceOf(viewDir)
		return err
	})
	if b.err != nil {
		return 0, b.err
	}

	volumes, err := detachVolumes(p.Image.Volumes)
	if err != nil {
		return 0, volumeError{err}
	}
	defer CloseAll(volumes)

	b.enterOverlay(p, upper, lacks)
	if b.err != nil {
		return 0, b.err
	}
	if err := furnishContainer(p, volumes); err != nil {
		return 0, volumeError{err}
	}
	return view, nil
}

// takeLayers gets detached mounts of the image and of the scratch space.
func (b *rootBuilder) takeLayers(p *Plan) {
	if p.Image.IsForeign {
		b.trees[lowerDir], b.trees[scratchDir] = fdTree, fdScratch
		return
	}

	b.detach(lowerDir, p.Image.Tree, true, unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NODEV)
	if p.Scratch != "" {
		b.detach(scratchDir, p.Scratch, true, unix.MOUNT_ATTR_NODEV)
	}
}

// mountLayers returns the directory that is to have the upper layer.
func (b *rootBuilder) mountLayers(p *Plan) (upper string) {
	attach := func(dir string) {
		b.do("bind a layer", func() error {
			defer unix.Close(b.trees[dir])
			return unix.MoveMount(b.trees[dir], "", unix.AT_FDCWD, dir, unix.MOVE_MOUNT_F_EMPTY_PATH)
		})
	}

	b.mount("", "tmpfs", unix.MS_NOEXEC, "size=4k,mode=755")
	b.makeDirs(lowerDir, memoryDir, scratchDir, viewDir)
	b.mount("/memory", "tmpfs", 0, memoryOptions(p))
	attach(lowerDir)
	upper = memoryDir
	if p.Scratch != "" {
		upper = scratchDir
		attach(scratchDir)
	}

	// These hide what the image has under their names, which may be links.
	for _, dir := range []string{"/proc", "/dev", cpuDir} {
		b.makeDirs(path.Join(upper, UpperDir, dir))
	}
	b.makeDirs(upper+"/work", path.Join(memoryDir, shmDir))
	b.do("open /dev/shm", func() error { return unix.Chmod(path.Join(memoryDir, shmDir), 0o1777) })

	// An overlay mounts without these, and then cannot remove a folder of the image.
	if b.err == nil && unix.Setxattr(upper+"/work", "user.wakefs", nil, 0) != nil {
		b.err = errors.New("what a container writes needs a file system with extended attributes: " +
			"use Linux 6.6, or give the function --budget scratch=SIZE on a disk with ext4, XFS or Btrfs")
	}
	return upper
}

func (b *rootBuilder) makeDirs(dirs ...string) {
	for _, dir := range dirs {
		b.do("create a folder", func() error { return os.MkdirAll(dir, 0o755) })
	}
}

// enterOverlay makes the overlay the root directory, with its /proc, /sys and /dev.
func (b *rootBuilder) enterOverlay(p *Plan, upper string, lacks *Message) {
	memory := -1
	b.do("open the container's memory", func() (err error) {
		memory, err = unix.Open(memoryDir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		return err
	})
	defer unix.Close(memory)
	b.detach("/dev", path.Join(memoryDir, "dev"), true, unix.MOUNT_ATTR_NODEV)
	b.detach("/dev/shm", path.Join(memoryDir, shmDir), true, unix.MOUNT_ATTR_NODEV|unix.MOUNT_ATTR_NOEXEC)

	b.mount("", "overlay", 0, fmt.Sprintf("lowerdir=%s,upperdir=%s/%s,workdir=%[2]s/work,userxattr", lowerDir, upper, UpperDir))
	b.mountProc(p, lacks)
	b.mountOutput()
	b.mountSys()
	b.mountContainerDev(p.Image)
	b.maskPaths()

	b.do("change the root directory", changeRoot)
	b.do("pass /proc/sysvipc to the node", sendIPCLists)
	b.do("pass /proc and the container's memory to the node", func() error { return sendDirs(memory) })
}

// detachVolumes returns a detached mount for each. Links lead only to the view.
func detachVolumes(volumes []Volume) (trees []int, err error) {
	view, err := unix.Open(viewDir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(view)

	for _, v := range volumes {
		tree, err := detachVolume(view, v)
		if err != nil {
			return nil, fmt.Errorf("cannot give the container %q of wakefs: %w; create it, or let the function's owner read it", v.Folder, err)
		}
		trees = append(trees, tree)
	}
	return trees, nil
}

func detachVolume(view int, v Volume) (int, error) {
	source, err := unix.Openat2(view, v.Folder, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
	if err != nil {
		return -1, err
	}
	defer unix.Close(source)

	tree, err := unix.OpenTree(source, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH)
	if err == nil && v.ReadOnly {
		err = unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
	}
	return tree, err
}

// HostFiles are the files that a container gets in place of the image's.
var HostFiles = []string{"/etc/hosts", "/etc/hostname"}

// furnishContainer writes HostFiles and attaches the volumes, in the new root.
func furnishContainer(p *Plan, trees []int) error {
	for i, text := range []string{hostsText(p), hostName + "\n"} {
		if err := replaceFile(HostFiles[i], text); err != nil {
			return fmt.Errorf("cannot write %s in the image: %w; make /etc a folder there", HostFiles[i], err)
		}
	}

	for _, dir := range p.Image.Folders {
		fd, err := reach(dir, true, maxLinks)
		if err == nil {
			unix.Close(fd)
		} else if err != unix.EXDEV { // it is in a mount of the container, such as /dev/shm
			return fmt.Errorf("cannot create the image's VOLUME %q: %w; correct the image", dir, err)
		}
	}

	for i, v := range p.Image.Volumes {
		if err := attachVolume(trees[i], v.Path); err != nil {
			return fmt.Errorf("cannot mount %q at %q of the image: %w; choose another path with --volume", v.Folder, v.Path, err)
		}
	}
	return nil
}

func replaceFile(name, text string) error {
	dir, err := reach(path.Dir(name), true, maxLinks)
	if err != nil {
		return err
	}
	unix.Close(dir)

	if err := os.RemoveAll(name); err != nil {
		return err
	}
	return os.WriteFile(name, []byte(text), 0o644)
}

func attachVolume(tree int, at string) error {
	var source, target unix.Stat_t
	if err := unix.Fstat(tree, &source); err != nil {
		return err
	}
	isDir := source.Mode&unix.S_IFMT == unix.S_IFDIR

	point, err := reach(at, isDir, maxLinks)
	if err == unix.EXDEV {
		return errors.New("a link there leads into /proc, /sys, /dev or another volume")
	}
	if err != nil {
		return err
	}
	defer unix.Close(point)

	if unix.Fstat(point, &target) == nil && isDir != (target.Mode&unix.S_IFMT == unix.S_IFDIR) {
		return errors.New("one is a file, and the other a folder")
	}
	return unix.MoveMount(tree, "", point, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH)
}

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// reach opens a path of the overlay. It creates what is missing, also behind a link.
func reach(p string, isDir bool, links int) (int, error) {
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_MAGICLINKS | unix.RESOLVE_NO_XDEV}
	if fd, err := unix.Openat2(unix.AT_FDCWD, p, how); err != unix.ENOENT {
		return fd, err
	}

	parent, err := reach(path.Dir(p), true, links)
	if err != nil {
		return -1, err
	}
	defer unix.Close(parent)

	switch target, notLink := os.Readlink(p); {
	case notLink == nil && links == 0:
		return -1, unix.ELOOP
	case notLink == nil && path.IsAbs(target):
		return reach(path.Clean(target), isDir, links-1)
	case notLink == nil:
		return reach(path.Join(path.Dir(p), target), isDir, links-1)
	case isDir:
		err = unix.Mkdirat(parent, path.Base(p), 0o755)
	default:
		err = unix.Mknodat(parent, path.Base(p), unix.S_IFREG|0o644, 0)
	}
	if err != nil {
		return -1, err
	}
	return unix.Openat2(unix.AT_FDCWD, p, how)
}

// findInImage creates the job's working directory, and looks for its program as execvp(3) does.
func (j *Job) findInImage() error {
	if err := os.MkdirAll(j.Dir, 0o755); err != nil {
		return fmt.Errorf("create the working directory: %w", err)
	}
	if strings.Contains(j.File, "/") {
		return nil
	}

	var dirs string
	for _, variable := range j.Env {
		if list, ok := strings.CutPrefix(variable, "PATH="); ok {
			dirs = list
		}
	}
	for dir := range strings.SplitSeq(dirs, ":") {
		file := path.Join(dir, j.File)
		if info, err := os.Stat(file); err == nil && path.IsAbs(dir) && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			j.File = file
			return nil
		}
	}
	return fmt.Errorf("the image has no such program in its PATH (%s): %w; correct the command, or --entrypoint", dirs, unix.ENOENT)
}
