package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// released is what a data directory of a release held when it was saved. Names are escaped as in
// URLs.
type released struct {
	Files   map[string]map[string]any
	Later   []string   // written later by functions that were waiting
	Same    [][]string // hard links
	Effects *struct {
		File  string
		Lines []string
	}
	Triggers struct {
		List, Dead, Secrets []map[string]any
		Waiting, History    map[string][]map[string]any
		Files               map[string][]map[string]any // since release 0.9.0
	}

	// Since release 0.3.0.
	Past   map[string]map[string]any // files in snapshots
	Quotas []map[string]any
	S3     *struct {
		ID     string            `json:"access_key"`
		Secret string            `json:"secret_key"`
		ETags  map[string]string // by bucket and key
	}

	// Since release 0.4.0.
	Users []map[string]any
}

// releasedFormats has the newest metadata format of each release.
var releasedFormats = map[string]int{
	"7327b49": 1, beforeHistory: 3, beforeFormat5: 4, withFormat5: 5, withKeptLocks: 5, beforeReady: 5, withReady: 5,
	withPasses: 5, withOutcomes: 5, newestRelease: 5,
}

// formatOf returns the newest format of the release that has stored an archive.
func formatOf(archive string) int { return releasedFormats[filepath.Base(filepath.Dir(archive))] }

// TestReleased opens the data directories that each release stored, with all that is in them: a
// node that was stopped, one that was killed, and three nodes that were killed at once. All of it
// must be there once the leader has raised the format, and after a restart.
func TestReleased(t *testing.T) {
	testkit.NeedRoot(t) // the files in them belong to several users
	saved, err := filepath.Glob("testdata/released/*/*.tar.zst")
	if err != nil || len(saved) < 2 {
		t.Fatal(saved, err)
	}
	for _, archive := range saved {
		name := strings.TrimSuffix(archive, ".tar.zst")
		t.Run(strings.TrimPrefix(name, "testdata/released/"), func(t *testing.T) {
			nodes := releasedNodes(t, archive)
			var want released
			exact(t, unzstd(t, name+".json.zst"), &want)
			if want.S3 != nil {
				nodes[0].flags = append(nodes[0].flags, "--s3", testkit.Addr(t))
			}
			for range 2 {
				startAll(nodes...)
				nodes[0].expectNewestFormat()
				for _, n := range nodes {
					want.compareFiles(t, n)
					want.compareTriggers(t, n)
				}
				want.compareQuotas(t, nodes[0])
				want.compareUsers(t, nodes[0])
				want.compareObjects(t, nodes[0])
				if out, stderr, code := nodes[0].run("fsck"); code != 0 {
					t.Errorf("fsck: exit %d\n%s%s", code, out, stderr)
				}
				for _, n := range nodes {
					n.stop()
				}
			}
		})
	}
}

// expectNewestFormat checks that the metadata has been raised, in the ways that a script may ask.
func (n *testNode) expectNewestFormat() {
	n.t.Helper()
	for flag, want := range map[string]string{"--yes": "The metadata has format 5, the newest.", "--json": `"newest"`} {
		n.eventually("all nodes have reported their release", func() error {
			stdout, stderr, code := n.run("upgrade", flag)
			if !strings.Contains(stdout, want) {
				n.t.Fatalf("wakefs upgrade %s: exit %d, want %q\n%s%s", flag, code, want, stdout, stderr)
			}
			if code != exitOK {
				return errors.New(stderr)
			}
			return nil
		})
	}
}

// releasedNodes unpacks an archive and returns its nodes, not yet started. A cluster's addresses
// are in its metadata, so it gets a network namespace where they are free.
func releasedNodes(t *testing.T, archive string) []*testNode {
	t.Helper()
	if filepath.Base(archive) != "cluster.tar.zst" {
		n := newNode(t)
		unpack(t, archive, n.dir)
		return []*testNode{n}
	}
	dir, ns := t.TempDir(), newNetns(t)
	unpack(t, archive, dir)
	var nodes []*testNode
	for i, data := range []string{"data", "data2", "data3"} {
		n := newNode(t, "--disks", "1", "--listen", fmt.Sprintf("127.0.0.%d:7431", i+1))
		n.net = ns
		if err := os.Rename(filepath.Join(dir, data), n.data); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// exact decodes JSON whose numbers have more digits than a float64.
func exact(t *testing.T, b []byte, v any) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if err := d.Decode(v); err != nil {
		t.Fatal(err)
	}
}

func unzstd(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	d, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if b, err = d.DecodeAll(b, nil); err != nil {
		t.Fatal(err)
	}
	return b
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	packed, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()
	stream, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	r := tar.NewReader(stream)
	for {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		path := ""
		if err == nil {
			path = filepath.Join(dir, h.Name)
		}
		switch {
		case err != nil:
		case h.Typeflag == tar.TypeDir:
			err = os.MkdirAll(path, os.FileMode(h.Mode))
		case h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeGNUSparse:
			var f *os.File
			if f, err = os.OpenFile(path, os.O_CREATE|os.O_WRONLY, os.FileMode(h.Mode)); err == nil {
				_, err = io.Copy(f, r)
				err = errors.Join(err, f.Close())
			}
		case h.Typeflag == tar.TypeLink:
			err = os.Link(filepath.Join(dir, h.Linkname), path)
		default:
			err = fmt.Errorf("%s has type %c", h.Name, h.Typeflag)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func unescape(t *testing.T, name string) string {
	t.Helper()
	s, err := url.PathUnescape(name)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// compareFiles compares every file, and looks for more.
func (r *released) compareFiles(t *testing.T, n *testNode) {
	t.Helper()
	known := map[string]bool{".": true}
	for _, name := range r.Later {
		known[unescape(t, name)] = true
	}
	files := maps.Clone(r.Files)
	maps.Copy(files, r.Past)
	for name, want := range files {
		rel := unescape(t, name)
		known[rel] = true
		got, err := look(n.path(rel))
		if err != nil {
			t.Error(err)
			continue
		}
		if a, b := canonical(want), canonical(got); a != b {
			t.Errorf("%q was %s, is %s", rel, a, b)
		}
	}
	err := filepath.WalkDir(n.mnt, func(path string, d os.DirEntry, err error) error {
		rel, _ := filepath.Rel(n.mnt, path)
		switch {
		case err != nil:
			return err
		case rel == "triggers/.log":
			return filepath.SkipDir
		case !known[rel]:
			t.Errorf("%q was not there", rel)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	for _, names := range r.Same {
		inos := map[uint64]bool{}
		for _, name := range names {
			var st unix.Stat_t
			if err := unix.Lstat(n.path(unescape(t, name)), &st); err != nil {
				t.Error(err)
			}
			inos[st.Ino] = true
		}
		if len(inos) != 1 {
			t.Errorf("%q are not one file any more", names)
		}
	}
}

// compareQuotas compares the limits of the folders, and what they use.
func (r *released) compareQuotas(t *testing.T, n *testNode) {
	t.Helper()
	var got []map[string]any
	exact(t, []byte(n.ok("quota", "--json")), &got)
	keys := []string{"path", "max_bytes", "max_files", "used_bytes", "files"}
	if a, b := only(r.Quotas, keys), only(got, keys); !slices.Equal(a, b) {
		t.Errorf("the quotas were %s, are %s", a, b)
	}
}

// compareUsers compares the users of the console.
func (r *released) compareUsers(t *testing.T, n *testNode) {
	t.Helper()
	var got []map[string]any
	exact(t, []byte(n.ok("user", "list", "--json")), &got)
	keys := []string{"name", "role", "uid"}
	if a, b := only(r.Users, keys), only(got, keys); !slices.Equal(a, b) {
		t.Errorf("the users were %s, are %s", a, b)
	}
}

// compareObjects asks for the ETags of the objects, with the key of that time.
func (r *released) compareObjects(t *testing.T, n *testNode) {
	t.Helper()
	if r.S3 == nil {
		return
	}
	c := s3test.New("http://"+n.flags[slices.Index(n.flags, "--s3")+1], r.S3.ID, r.S3.Secret)
	c.HTTP = &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			err = n.net.do(func() (err error) {
				conn, err = new(net.Dialer).DialContext(ctx, network, addr)
				return err
			})
			return conn, err
		},
	}}
	for target, want := range r.S3.ETags {
		if got := wantS3(t, c, 200, "GET", target, "").Header.Get("ETag"); got != `"`+want+`"` {
			t.Errorf("the ETag of %s was %s, is %s", target, want, got)
		}
	}
}

// look describes a file as the manifests do.
func look(path string) (map[string]any, error) {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil {
		return nil, &os.PathError{Op: "lstat", Path: path, Err: err}
	}
	e := map[string]any{
		"mode": fmt.Sprintf("%o", st.Mode), "uid": st.Uid, "gid": st.Gid, "nlink": st.Nlink, "mtime_ns": st.Mtim.Nano(),
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		sum := sha256.New()
		if _, err := io.Copy(sum, f); err != nil {
			return nil, err
		}
		e["size"], e["sha256"] = st.Size, hex.EncodeToString(sum.Sum(nil))
	case unix.S_IFLNK:
		to, err := os.Readlink(path)
		if err != nil {
			return nil, err
		}
		e["target"] = to
	case unix.S_IFCHR, unix.S_IFBLK:
		e["rdev"] = st.Rdev
	}
	names := make([]byte, 64<<10)
	size, err := unix.Llistxattr(path, names)
	if err != nil {
		return nil, err
	}
	x := map[string]string{}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names[:size]), "\x00"), "\x00") {
		if name == "" {
			continue
		}
		value := make([]byte, 64<<10)
		size, err := unix.Lgetxattr(path, name, value)
		if err != nil {
			return nil, err
		}
		x[name] = hex.EncodeToString(value[:size])
	}
	if len(x) > 0 {
		e["xattrs"] = x
	}
	return e, nil
}

// canonical is JSON that is the same for the same values.
func canonical(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}

// compareTriggers compares the functions, their waiting events, and the results of those that were
// live when the node stopped.
func (r *released) compareTriggers(t *testing.T, n *testNode) {
	t.Helper()
	same := func(what string, want []map[string]any, now any, keys ...string) {
		t.Helper()
		var got []map[string]any
		exact(t, []byte(canonical(now)), &got)
		if a, b := only(want, keys), only(got, keys); !slices.Equal(a, b) {
			t.Errorf("%s was\n%s\nis\n%s", what, strings.Join(a, "\n"), strings.Join(b, "\n"))
		}
	}
	ask := func(args ...string) (v any) {
		t.Helper()
		exact(t, []byte(n.ok(append(args, "--json")...)), &v)
		return v
	}
	if e := r.Effects; e != nil {
		n.eventually("what was waiting has its effects", func() error {
			b, err := os.ReadFile(n.path(unescape(t, e.File)))
			if got := strings.Fields(string(b)); err != nil || len(got) < len(e.Lines) {
				return fmt.Errorf("%d lines of %d, %v", len(got), len(e.Lines), err)
			}
			return nil
		})
		b, err := os.ReadFile(n.path(unescape(t, e.File)))
		if got := slices.Sorted(slices.Values(strings.Fields(string(b)))); err != nil ||
			!slices.Equal(got, slices.Sorted(slices.Values(e.Lines))) {
			t.Errorf("the effects of functions that were waiting: %v, %v", got, err)
		}
	}
	for _, f := range r.Triggers.List { // the first release put the refusal in the state
		state, _, _ := strings.Cut(fmt.Sprint(f["state"]), " (")
		f["state"] = state
	}
	same("the list of functions", r.Triggers.List, ask("function", "list"), "name", "state", "version", "on", "owner", "dead")
	same("the dead letters", r.Triggers.Dead, ask("function", "dead"), "ID", "Trigger", "Event", "Attempt", "Error")
	same("the secrets", r.Triggers.Secrets, ask("secret", "list"), "name", "owner")
	for name, want := range r.Triggers.History {
		same("the history of "+name, want, ask("function", "history", name), "Version", "Size")
	}
	for name, want := range r.Triggers.Files {
		same("the files of "+name, want, ask("function", "files", name), "path", "state", "invocation", "version", "error", "reason")
	}
	for name, want := range r.Triggers.Waiting {
		now, _ := ask("function", "waiting", name).(map[string]any)
		same("what waits for "+name, want, now["invocations"], "ID", "Trigger", "Event", "Attempt")
	}
}

// only returns the given keys of each map, in order.
func only(list []map[string]any, keys []string) (out []string) {
	for _, m := range list {
		part := map[string]any{}
		for _, k := range keys {
			part[k] = m[k]
		}
		out = append(out, canonical(part))
	}
	slices.Sort(out)
	return out
}
