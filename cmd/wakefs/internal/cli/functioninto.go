package cli

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// installInto carries out a request in a local folder of functions, as a node does in /triggers.
func installInto(ctx context.Context, dir string, q *funcapi.InstallRequest, builds localBuilds) (*admin.Installed, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("--into needs a folder that exists: %w", err)
	}
	defer root.Close()
	lock, err := root.Open(".")
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	// Any other error means that the file system cannot lock a folder.
	if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) == unix.EWOULDBLOCK {
		return nil, fmt.Errorf("another command is installing into %s; try again", dir)
	}
	main, owner := install.ScriptPath(q.Name), uint32(os.Getuid())
	now, paths, err := readInto(root, q)
	if err != nil {
		return nil, err
	}
	p, err := install.Decide(q, now, owner)
	if err != nil {
		return nil, err
	}
	p.Same = p.Same && now.Lock != nil && *now.Lock == *p.Lock
	p.Rights[0].Text += " if it is live there, or else the owner that it is applied with"
	done := &admin.Installed{Plan: p.Plan}
	if q.DryRun {
		if now != nil {
			done.Diff, err = admin.Diff("old", "new", now.Files, p.Files)
		}
		pool := newLocalPool()
		defer pool.Close()
		return done, errors.Join(err, load(ctx, pool, q.Name, p.Files, builds))
	}
	files, err := install.Place(q.Name, main, p.Files)
	if err != nil {
		return nil, err
	}
	files[install.LockPath(main)] = p.Lock.Text()
	if r := builds.of(q.Name, p.Files); r != nil {
		files[script.BuildFile(strings.TrimSuffix(main, ".go"))] = string(r.Content)
	}
	if now == nil {
		return done, createFolder(root, path.Dir(main), files, q.Private)
	}
	swap := folderSwap{root: root, old: append(paths, install.LockPath(main)), files: files, force: q.Force, private: q.Private}
	return done, swap.run(func(next iofs.FS) error { return install.Verify(next, q.Name, main, p.Files) })
}

// readInto returns the installation that a local folder has, or nil, and the paths of its files.
func readInto(root *os.Root, q *funcapi.InstallRequest) (*install.Present, []string, error) {
	main := install.ScriptPath(q.Name)
	for dir := path.Dir(main); dir != "."; dir = path.Dir(dir) {
		if info, err := root.Lstat(dir); err == nil && !info.IsDir() {
			return nil, nil, fmt.Errorf("%s is a link or a file; move it away", filepath.Join(root.Name(), dir))
		}
	}
	if q.Action == funcapi.Install {
		for _, name := range []string{path.Dir(main), path.Dir(main) + ".go"} {
			if _, err := root.Lstat(name); !errors.Is(err, iofs.ErrNotExist) {
				return nil, nil, fmt.Errorf("%s exists; choose another --name, or use `wakefs function upgrade`",
					filepath.Join(root.Name(), name))
			}
		}
		return nil, nil, nil
	}
	paths, files, err := install.Read(root.FS(), q.Name, main)
	now := &install.Present{Files: files, Live: files, Lock: install.ReadLock(root.FS(), main), Owner: uint32(os.Getuid())}
	return now, paths, err
}

// createFolder fills a hidden folder, and then gives it its name. The next installation of that
// name removes one that a killed command has left.
func createFolder(root *os.Root, dir string, files map[string]string, private bool) (err error) {
	hidden := hiddenName(dir)
	if err := errors.Join(root.MkdirAll(path.Dir(dir), 0o755), root.RemoveAll(hidden), root.Mkdir(hidden, 0o755)); err != nil {
		return fmt.Errorf("--into needs a folder that you may write, such as a subfolder of triggers that is yours: %w", err)
	}
	defer func() { err = errors.Join(err, root.RemoveAll(hidden)) }()
	for name, text := range files {
		if err := writeNew(root, hidden+name[len(dir):], text, permOfNew(private)); err != nil {
			return err
		}
	}
	return root.Rename(hidden, dir)
}

// permOfNew returns the mode for a function's files. For private, see funcapi.InstallRequest.
func permOfNew(private bool) iofs.FileMode {
	if private {
		return 0o600
	}
	return 0o644
}

func hiddenName(name string) string {
	return path.Join(path.Dir(name), "."+path.Base(name)+".installing")
}

// writeNew creates a file and its folders.
func writeNew(root *os.Root, name, text string, perm iofs.FileMode) error {
	if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// newLocalPool returns a pool in which any function can be loaded.
func newLocalPool() *worker.Pool {
	programs, _ := worker.AllowPrograms(nil, nil) // only a name or a path can be wrong
	programs.Allow(worker.Sandbox{Files: true})
	return worker.NewPool(worker.Options{Programs: programs})
}

// load compiles a function, and loads it in the sandbox as a node does before it makes it live.
func load(ctx context.Context, pool *worker.Pool, name string, files map[string]string, builds localBuilds) error {
	prog, err := script.Compile(name, files)
	if err == nil && prog.Spec.Compiled {
		prog, err = builds.of(name, files).Attach(prog)
	}
	if err != nil {
		return err
	}
	outcome, err := pool.Load(ctx, prog)
	if err == nil && outcome.Failed() {
		return errors.New(outcome.Reason)
	}
	return err
}
