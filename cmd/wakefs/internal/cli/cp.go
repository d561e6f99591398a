package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/transfer"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// inside is the prefix of paths in wakefs.
const inside = "wakefs:"

func newCp() *cobra.Command {
	var recursive, quiet, exact bool
	var cfg node.AttachConfig
	cmd := &cobra.Command{
		Use:   "cp SOURCE... DESTINATION",
		Short: "Copy many files into or out of wakefs, much faster than through a mount",
		Long: `Copy files and directories into or out of wakefs. Write a path in wakefs as ` + inside + `/PATH, or
as a path below the node's mount point. Hundreds of small files are committed at a time, so a large
tree takes a fraction of the time that cp needs.

Modes, times, hard links, ACLs and extended attributes are preserved, and for root also owners.
If a file exists with the same size and time, only these attributes are updated. No file is
deleted: in a local copy, one whose source has another type now is renamed to NAME.replaced-ID.

If a file in wakefs changes meanwhile, its copy is of one version, or the command names it and
fails.

A directory is copied into a DESTINATION that is a directory, as with cp, unless both have the
same name or -T is given: then its contents are copied. Run an interrupted copy again to resume it;
add -T if the copy was to get a new name.`,
		Example: `  wakefs cp -r photos ` + inside + `/        # photos becomes /photos
  wakefs cp -r mnt/photos .           # out of the node's mount
  wakefs cp -r --node box:7400 logs ` + inside + `/logs
  wakefs cp -rT logs ` + inside + `/old      # logs becomes /old`,
		Args: args(cobra.MinimumNArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			c := copyJob{
				recursive: recursive, quiet: quiet, exact: exact, out: cmd.OutOrStdout(), errs: cmd.ErrOrStderr(),
				remote: cfg.Addr != "",
			}
			err := c.run(cmd.Context(), cfg, a[:len(a)-1], a[len(a)-1])
			if err == nil || cmd.Context().Err() == nil {
				return err
			}
			with := ""
			if c.renamed {
				with = " with -T"
			}
			return fmt.Errorf("interrupted: run the same command again%s to resume", with)
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&recursive, "recursive", "r", false, "copy directories and their contents")
	f.BoolVarP(&exact, "no-target-directory", "T", false,
		"treat DESTINATION as the name of the copy, even if it is a directory")
	f.BoolVarP(&quiet, "quiet", "q", false, "print only errors")
	f.StringVar(&cfg.Addr, "node", "", "the `HOST:PORT` where a node listens (default: the node of --data)")
	f.StringVar(&cfg.Token, "token", "", "with --node: a token from \"wakefs token add\", needed only the first time")
	f.StringVar(&cfg.State, "state", "",
		"with --node: directory for this machine's credentials (default: /var/lib/wakefs, or ~/.local/state/wakefs)")
	return cmd
}

// copyJob is one run of the cp command.
type copyJob struct {
	recursive, quiet, exact bool
	dir                     bool // the destination ends in a slash
	renamed                 bool // a directory was copied under a new name; a rerun needs -T
	remote                  bool // --node was given
	out, errs               io.Writer
	mount                   string     // the node's mount point, with symlinks resolved
	modes                   []copyMode // for each source
	failed                  atomic.Int64
	transfer.Copy
}

func (c *copyJob) run(ctx context.Context, cfg node.AttachConfig, sources []string, dst string) error {
	if !c.remote {
		var err error
		if cfg, err = c.findFileSystem(ctx, append([]string{dst}, sources...)); err != nil {
			return err
		}
	}
	if c.exact && len(sources) > 1 {
		return usagef("--no-target-directory takes exactly one source")
	}
	c.dir = strings.HasSuffix(dst, "/") || strings.HasSuffix(dst, "/.")
	to, into := c.translate(dst)
	if into && through != nil {
		if err := through.checkWritable(); err != nil {
			return err
		}
	}
	var from []string
	for _, s := range sources {
		p, in := c.translate(s)
		if in == into {
			return usagef("%s and %s are both %s; write a path in the file system as %s/PATH", s, dst,
				map[bool]string{true: "in the file system: use cp on a mount", false: "outside the file system"}[into],
				inside)
		}
		from = append(from, p)
		c.modes = append(c.modes, c.modeOf(s, dst, len(sources) == 1))
	}
	a, err := node.Attach(ctx, cfg, slog.New(slog.NewTextHandler(c.errs, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if isUnavailable(err) && !wire.IsHeld(err) {
		return &exitError{exitNoNode, fmt.Errorf("no node responds at %s: %w", cfg.Addr, err)}
	}
	if err != nil {
		return err
	}
	c.Client, c.Failed, c.Warn = a.Files(), c.fail, c.warn
	c.Cred = fs.Cred{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
	groups, _ := os.Getgroups()
	for _, g := range groups {
		c.Cred.Groups = append(c.Cred.Groups, uint32(g))
	}
	if uid, confined := a.User(); confined && into { // the nodes apply that user's groups
		c.Cred = fs.Cred{UID: uid, GID: uid}
	}
	began := time.Now()
	stop := c.progress(began)
	if into {
		err = c.put(ctx, from, to)
	} else {
		err = c.get(ctx, from, to)
	}
	stop()
	err = errors.Join(err, a.Close(context.WithoutCancel(ctx)))
	if !c.quiet && err == nil { // after an error the totals would mislead
		fmt.Fprintln(c.out, c.totals(began))
	}
	if n := c.failed.Load(); n > 0 && err == nil {
		err = fmt.Errorf("%s not copied", plural(int(n), "file was", "files were"))
	}
	return err
}

// findFileSystem returns how to reach the local node or the nodes of a mount, and sets c.mount.
func (c *copyJob) findFileSystem(ctx context.Context, paths []string) (cfg node.AttachConfig, err error) {
	for _, p := range paths {
		point, _, _ := mountpoint.Split(p) // after an error it is in no mount
		if point != "" && !strings.HasPrefix(p, inside) {
			err = findNodeOf(point)
			break
		}
	}
	if err == nil {
		err = findNode()
	}
	if err != nil {
		return cfg, err
	}
	if through != nil {
		c.mount = through.dir
		return through.config(), nil
	}

	st, err := call(ctx, admin.GetStatus, admin.None{})
	if err != nil {
		return cfg, err
	}
	if c.mount, err = filepath.EvalSymlinks(st.Mount); err != nil || st.Mount == "" {
		c.mount = ""
	}
	return node.AttachConfig{Addr: admin.Socket(dataDir)}, nil
}

// translate reports whether p is in wakefs, and if so returns its path from the root of wakefs.
func (c *copyJob) translate(p string) (string, bool) {
	if rest, ok := strings.CutPrefix(p, inside); ok {
		return path.Clean("/" + rest), true
	}
	if c.mount != "" {
		abs, err := mountpoint.Abs(p)
		if err == nil { // the last element may not exist yet
			if dir, err := filepath.EvalSymlinks(filepath.Dir(abs)); err == nil {
				abs = filepath.Join(dir, filepath.Base(abs))
			}
		}
		if rest, ok := strings.CutPrefix(abs+"/", c.mount+"/"); ok {
			return path.Clean("/" + rest), true
		}
	}
	return p, false
}

// copyMode says what becomes of a source when the destination is a directory.
type copyMode int

const (
	within   copyMode = iota // an entry of the destination
	itself                   // the destination itself, if the source is a directory too
	contents                 // its entries become entries of the destination
)

// modeOf decides by the paths as typed: "." always means the directory's contents.
func (c *copyJob) modeOf(src, dst string, only bool) copyMode {
	if c.exact {
		return itself
	}
	last := filepath.Base(strings.TrimPrefix(src, inside))
	if last == "." {
		return contents
	}
	if only && last == filepath.Base(strings.TrimPrefix(dst, inside)) && last != ".." {
		return itself
	}
	return within
}

func (c *copyJob) fail(path string, err error) {
	if c.failed.Add(1) <= 100 {
		c.warn(fmt.Sprintf("%s: %v", path, err))
	}
}

// warn prints a message that does not fail the copy.
func (c *copyJob) warn(text string) {
	fmt.Fprintf(c.errs, "\r%s\n", funcapi.AppendPrintable(nil, []byte(text)))
}

// put copies local trees into the file system.
func (c *copyJob) put(ctx context.Context, sources []string, dst string) error {
	to, err := c.Client.Resolve(ctx, dst, true)
	there := err == nil
	isDir := there && to.IsDir()
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return err
	}
	if !isDir && len(sources) > 1 {
		return usagef("%s%s is not a directory, and there are several sources", inside, dst)
	}
	for i, s := range sources {
		st, err := os.Stat(s)
		if err != nil {
			return err
		}
		if st.IsDir() && !c.recursive {
			return usagef("%s is a directory: use --recursive", s)
		}
		if err := c.checkSlash(inside+dst, isDir, there, st.IsDir()); err != nil {
			return err
		}
		c.renamed = !isDir && st.IsDir() && c.modes[i] == within
		dir, as := to, ""
		switch {
		case !isDir || c.becomesDestination(i, st.IsDir()):
			dir, as, err = c.place(ctx, dst, to)
		case c.modes[i] == contents && st.IsDir():
		default:
			as, err = filepath.Abs(s)
			as = filepath.Base(as)
		}
		if err != nil {
			return err
		}
		if err := c.Put(ctx, s, dir.Ino, as); err != nil {
			return err
		}
	}
	return nil
}

// becomesDestination reports whether source i takes the place of a destination that is a directory,
// instead of going into it.
func (c *copyJob) becomesDestination(i int, sourceIsDir bool) bool {
	return c.modes[i] == itself && (sourceIsDir || c.exact)
}

// checkSlash rejects a destination that ends in a slash but is not a directory, unless a directory
// is being copied to create it.
func (c *copyJob) checkSlash(dst string, isDir, there, source bool) error {
	switch {
	case !c.dir || isDir:
		return nil
	case there:
		return fmt.Errorf("%s is not a directory", dst)
	case !source:
		return fmt.Errorf("there is not a directory %s", dst)
	}
	return nil
}

// place returns the parent directory and name for a source that is copied to dst itself, which may
// be an existing directory. The name is empty for the root and for a directory behind a symlink.
func (c *copyJob) place(ctx context.Context, dst string, there fs.Attr) (fs.Attr, string, error) {
	if there.Ino == fs.RootIno {
		return there, "", nil
	}
	dir, name, err := c.Client.Parent(ctx, dst)
	if fs.KindOf(err) == fs.KindNotFound {
		return dir, "", fmt.Errorf("there is not a directory %s%s", inside, path.Dir(dst))
	}
	if err == nil && there.IsDir() {
		if a, err := c.Client.Lookup(ctx, dir.Ino, name); err != nil || a.Ino != there.Ino {
			return there, "", err
		}
	}
	return dir, name, err
}

// get copies trees out of the file system.
func (c *copyJob) get(ctx context.Context, sources []string, dst string) error {
	st, err := os.Stat(dst)
	there := err == nil || errors.Is(err, syscall.ENOTDIR) // a file followed by a slash
	isDir := err == nil && st.IsDir()
	if !isDir && len(sources) > 1 {
		return usagef("%s is not a directory, and there are several sources", dst)
	}
	for i, s := range sources {
		from, err := c.Client.Resolve(ctx, s, true)
		if fs.KindOf(err) == fs.KindNotFound {
			return fmt.Errorf("there is no %s%s", inside, s)
		}
		if err != nil {
			return fmt.Errorf("%s%s: %w", inside, s, err)
		}
		if from.IsDir() && !c.recursive {
			return usagef("%s%s is a directory: use --recursive", inside, s)
		}
		if err := c.checkSlash(filepath.Clean(dst), isDir, there, from.IsDir()); err != nil {
			return err
		}
		c.renamed = !isDir && from.IsDir() && c.modes[i] == within
		to := dst
		onlyContents := s == "/" || (c.modes[i] == contents && from.IsDir())
		if isDir && !onlyContents && !c.becomesDestination(i, from.IsDir()) {
			to = filepath.Join(dst, path.Base(s))
		}
		if err := c.Get(ctx, from, to, s != "/" && c.modes[i] != contents); err != nil {
			return err
		}
	}
	return nil
}

// progress shows progress on a terminal until stop is called.
func (c *copyJob) progress(began time.Time) (stop func()) {
	line := newProgress(c.quiet)
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		t := time.NewTicker(500 * time.Millisecond)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				line.show("copy", c.totals(began))
			case <-done:
				line.clear()
				return
			}
		}
	}()
	return func() { close(done); <-ended }
}

// totals describes what has been copied so far.
func (c *copyJob) totals(began time.Time) string {
	took := time.Since(began).Seconds()
	files, bytes := c.Files.Load(), c.Bytes.Load()
	text := fmt.Sprintf("%s, %s in %.1f s (%s/s, %s/s)", plural(int(files), "file", "files"),
		humanize.IBytes(uint64(max(bytes, 0))), took, humanize.Comma(int64(float64(files)/max(took, 0.001))),
		humanize.IBytes(uint64(max(float64(bytes)/max(took, 0.001), 0))))
	if same := c.Same.Load(); same > 0 {
		text += fmt.Sprintf("; %s unchanged", humanize.Comma(same))
	}
	if changed := c.Changed.Load(); changed > 0 {
		text += fmt.Sprintf("; %s only got a new mode, owner or attributes", humanize.Comma(changed))
	}
	return text
}
