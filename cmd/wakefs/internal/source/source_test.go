package source

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

const function = "//wake:on arrive /in/*\npackage f\n"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// folderOf makes a folder. A text that begins with an arrow makes a link.
func folderOf(t *testing.T, files map[string]string) string {
	dir := filepath.Join(t.TempDir(), "orders")
	for name, text := range files {
		p := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(p), 0o755))
		if target, ok := strings.CutPrefix(text, "→"); ok {
			must(t, os.Symlink(target, p))
		} else {
			must(t, os.WriteFile(p, []byte(text), 0o755))
		}
	}
	return dir
}

func git(t *testing.T, dir, input string, args ...string) string {
	t.Helper()
	cmd := exec.Command("git", append([]string{"-c", "user.name=t", "-c", "user.email=t@example.com"}, args...)...)
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("git %q: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func repositoryOf(t *testing.T, files map[string]string) string {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	dir := folderOf(t, files)
	git(t, dir, "", "init", "-q")
	git(t, dir, "", "add", "-A")
	git(t, dir, "", "commit", "-qm", "first")
	return dir
}

// outcome describes what a fetch returns, and checks that it leaves nothing behind.
func outcome(t *testing.T, s Source, limits Limits) string {
	t.Helper()
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	p, err := s.Fetch(t.Context(), limits)
	if left, _ := os.ReadDir(temp); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(p.Name, slices.Sorted(maps.Keys(p.Files)))
}

func expect(t *testing.T, s Source, limits Limits, want string) {
	t.Helper()
	if got := outcome(t, s, limits); !strings.Contains(got, want) {
		t.Errorf("%q gives %q, want %q", s, got, want)
	}
}

func TestFoldersAndRepositories(t *testing.T) {
	testkit.Slow(t)
	type files = map[string]string
	for name, c := range map[string]struct {
		files          files
		function, want string
	}{
		"only what belongs to it": {files: files{
			"f.go": function + "//wake:files *.py f.*\n//wake:param\nvar A = 1\n", "help.go": "package f\n",
			"a.py": "", "f_test.go": "", "f.params": "A: 2", "f.lock": "{}", "README": "",
			"tools/gen.go": "package main\n", ".venv/python": "→/usr/bin/python",
		}, want: "f[a.py f.go help.go]"},
		"named after its folder": {files: files{"main.go": function}, want: "orders[orders.go]"},
		"several":                {files: files{"a.go": function, "team/b/b.go": function}, want: `["a" "team.b"] with --function`},
		"one of several":         {files: files{"a.go": function, "team/b/b.go": function}, function: "team.b", want: "b[b.go]"},
		"none":                   {files: files{"a.go": "package a\n"}, want: "no Go file with //wake:on"},
		"a link":                 {files: files{"f.go": function, "a.py": "→/etc/passwd"}, want: `"a.py" is a symbolic link`},
		"a linked script":        {files: files{"f.go": "→../f.go"}, want: `"f.go" is a symbolic link`},
		"a file above":           {files: files{"f/f.go": function + "//wake:files ../key\n", "key": ""}, want: "f[f.go]"},
		"an LFS pointer": {
			files: files{
				"f.go": function + "//wake:files a\n",
				"a":    "version https://git-lfs.github.com/spec/v1\noid sha256:" + strings.Repeat("0", 64) + "\nsize 9\n",
			},
			want: `"a" is only a Git LFS pointer`,
		},
		"too large": {
			files: files{"f.go": function + "//wake:files a\n", "a": strings.Repeat("a", 2<<20)}, want: "larger than",
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := repositoryOf(t, c.files)
			expect(t, Source{Text: dir, Function: c.function}, DefaultLimits, c.want)
			expect(t, Source{Text: "file://" + dir, Function: c.function}, DefaultLimits, c.want)
		})
	}
}

func TestRefs(t *testing.T) {
	dir := repositoryOf(t, map[string]string{"f.go": function})
	first := git(t, dir, "", "rev-parse", "HEAD")
	git(t, dir, "", "tag", "-am", "annotated", "v1")
	git(t, dir, "", "commit", "--allow-empty", "-qm", "second")
	second := git(t, dir, "", "rev-parse", "HEAD")
	t.Setenv("GIT_OBJECT_DIRECTORY", "/nothing") // as in a hook of another repository
	for ref, want := range map[string]string{"v1": first, first: first, "": second} {
		p, err := Source{Text: "file://" + dir, Ref: ref}.Fetch(t.Context(), DefaultLimits)
		if err != nil || p.Lock.Commit != want || Again(&p.Lock, "") != (Source{Text: "file://" + dir, Ref: ref, Function: "f"}) {
			t.Errorf("%q gives %+v, %v", ref, p, err)
		}
	}
	expect(t, Source{Text: dir, Ref: "v2"}, DefaultLimits, "v2")
	expect(t, Source{Text: dir, Ref: first[:8]}, DefaultLimits, "f[f.go]")
}

func TestRepositoryWithSHA256(t *testing.T) {
	t.Setenv("GIT_DEFAULT_HASH", "sha256")
	dir := repositoryOf(t, map[string]string{"f.go": function})
	t.Setenv("GIT_DEFAULT_HASH", "sha1")
	expect(t, Source{Text: "file://" + dir}, DefaultLimits, "f[f.go]")
}

func TestMajorVersionIsNoName(t *testing.T) {
	if name := suggestName("main", "example.com/orders/v2"); name != "orders" {
		t.Errorf("the function is called %s", name)
	}
}

func TestRefusedSources(t *testing.T) {
	ran := filepath.Join(t.TempDir(), "ran")
	dir := repositoryOf(t, map[string]string{"f.go": function})
	for s, want := range map[Source]string{
		{Text: "--upload-pack=touch " + ran + ";:"}:    "is no source",
		{Text: "ext::sh -c touch% " + ran}:             "not allowed",
		{Text: "fd::0"}:                                "not allowed",
		{Text: "helper://a"}:                           "not allowed",
		{Text: dir, Ref: "--upload-pack=touch " + ran}: "is not the name of a tag",
		{Text: dir, Ref: "+refs/*:refs/*"}:             "is not the name of a tag",
		{Text: "example.com/f@-x"}:                     "is not the name of a tag",
		{Text: "example.com/f@v1.0.0", Ref: "v2.0.0"}:  "either",
		{Text: "csv2jsn"}:                              "csv2json",
	} {
		expect(t, s, DefaultLimits, want)
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("a source has run a command")
	}
}

func TestNothingInARepositoryRuns(t *testing.T) {
	dir := repositoryOf(t, map[string]string{"f/f.go": function, ".gitattributes": "* filter=mark\n"})
	ran := filepath.Join(t.TempDir(), "ran")
	mark := "#!/bin/sh\ntouch " + ran + "\n"
	user := folderOf(t, map[string]string{"hooks/post-checkout": mark, "hooks/reference-transaction": mark})
	config := fmt.Sprintf("[core]\nhooksPath=%s/hooks\n[filter \"mark\"]\nsmudge=touch %s\n[submodule]\nrecurse=true\n", user, ran)
	must(t, os.WriteFile(user+"/config", []byte(config), 0o644))
	addSubmodule := func(at string) {
		t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
		git(t, dir, "", "update-index", "--add", "--cacheinfo", "160000,"+git(t, dir, "", "rev-parse", "HEAD")+","+at)
		git(t, dir, "", "commit", "-qm", at)
		t.Setenv("GIT_CONFIG_GLOBAL", user+"/config")
	}
	addSubmodule("beside")
	expect(t, Source{Text: "file://" + dir}, DefaultLimits, "f[f.go]")
	addSubmodule("f/inside")
	expect(t, Source{Text: "file://" + dir}, DefaultLimits, `"f/inside" is a symbolic link or a submodule`)
	if _, err := os.Stat(ran); err == nil {
		t.Error("a hook or a filter has run")
	}
}

func TestCraftedRepositories(t *testing.T) {
	testkit.Slow(t)
	noise := make([]byte, 2<<20)
	_, _ = rand.Read(noise)
	dir := repositoryOf(t, map[string]string{"f.go": function, "noise": string(noise)})
	small := Limits{Time: DefaultLimits.Time, Bytes: 1 << 20, Files: 1000}
	expect(t, Source{Text: "file://" + dir}, small, "more than 1.0 MiB")

	treeOf := func(kind, id string, names ...string) string {
		var lines string
		for _, name := range names {
			lines += kind + " " + id + "\t" + name + "\n"
		}
		return git(t, dir, lines, "mktree")
	}
	fetch := func(tree, want string) {
		t.Helper()
		git(t, dir, "", "tag", "-f", "crafted", git(t, dir, "", "commit-tree", "-m", "crafted", tree))
		expect(t, Source{Text: dir, Ref: "crafted"}, small, want)
	}
	leaf := treeOf("100644 blob", git(t, dir, "", "rev-parse", "HEAD:f.go"), "f.go")
	fetch(treeOf("040000 tree", leaf, ".."), `"../f.go"`)
	zeros := git(t, dir, string(make([]byte, 600<<10)), "hash-object", "-w", "--stdin")
	fetch(treeOf("100644 blob", zeros, "a", "b"), "more than 1.0 MiB")
	for range 12 { // a few objects that name 10¹² files
		leaf = treeOf("040000 tree", leaf, strings.Split("0123456789", "")...)
	}
	fetch(leaf, "or 1000 files")
}

func TestCredentialsAreNotKept(t *testing.T) {
	dir := repositoryOf(t, map[string]string{"f.go": function})
	config := filepath.Join(t.TempDir(), "config")
	const url = "https://ada:s3cret@127.0.0.1/"
	must(t, os.WriteFile(config, fmt.Appendf(nil, "[url \"file://%s/\"]\ninsteadOf=%s\n", filepath.Dir(dir), url), 0o644))
	t.Setenv("GIT_CONFIG_GLOBAL", config)
	p, err := Source{Text: url + "orders"}.Fetch(t.Context(), DefaultLimits)
	if err != nil || p.Lock.Source != "https://127.0.0.1/orders" {
		t.Errorf("it gives %+v, %v", p, err)
	}
	if got := outcome(t, Source{Text: url + "missing"}, DefaultLimits); strings.Contains(got, "s3cret") {
		t.Errorf("the error is %q", got)
	}
	for text, want := range map[string]string{
		"https://token@h/r?key=1": "https://h/r", "https://a:p@ss@h/r": "https://h/r",
		"ssh://git:p@h/r": "ssh://git@h/r", "git@h:r": "git@h:r",
	} {
		if got := withoutCredentials(text); got != want {
			t.Errorf("%s becomes %s", text, got)
		}
	}
}

func TestSilentServer(t *testing.T) {
	testkit.Slow(t)
	ctx, stop := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ctx.Done() }))
	defer server.Close()
	defer stop()
	t.Setenv("no_proxy", "*")
	limits := DefaultLimits
	limits.Time = 300 * time.Millisecond
	expect(t, Source{Text: server.URL + "/r.git"}, limits, "longer than 300ms")
}

func TestModules(t *testing.T) {
	proxy := map[string]string{"example.com/f/@v/list": "v1.0.0\nv1.1.0\n"}
	const mod = "module example.com/f\n\ngo 1.24\n"
	for version, extra := range map[string]string{"v1.0.0": "a.go", "v1.1.0": "b.go", "v0.1.0": "../../escape.go"} {
		var archive bytes.Buffer
		z := zip.NewWriter(&archive)
		for name, text := range map[string]string{"go.mod": mod, "f.go": function, extra: "package f\n"} {
			w, err := z.Create("example.com/f@" + version + "/" + name)
			must(t, err)
			_, err = w.Write([]byte(text))
			must(t, err)
		}
		must(t, z.Close())
		at := "example.com/f/@v/" + version
		proxy[at+".info"], proxy[at+".mod"], proxy[at+".zip"] = `{"Version":"`+version+`"}`, mod, archive.String()
	}
	for name, value := range map[string]string{
		"GOPROXY": "file://" + folderOf(t, proxy), "GOSUMDB": "off", "GONOPROXY": "none", "GOENV": "off",
	} {
		t.Setenv(name, value)
	}
	expect(t, Source{Text: "example.com/f@v1.0.0"}, DefaultLimits, "f[a.go f.go]")
	expect(t, Source{Text: "example.com/f@v0.1.0"}, DefaultLimits, "escape.go: ")
	expect(t, Source{Text: "example.com/f@v1.2.0"}, DefaultLimits, "cannot fetch example.com/f")
	p, err := Source{Text: "example.com/f"}.Fetch(t.Context(), DefaultLimits)
	if err != nil || p.Lock.Ref != "v1.1.0" || Again(&p.Lock, "").Ref != "" {
		t.Fatalf("the latest version is %+v, %v", p, err)
	}
	p.Lock.Ref = "v1.1.1-0.20260101000000-0123456789ab" // as from @main
	expect(t, Again(&p.Lock, ""), DefaultLimits, "older than")
	expect(t, Again(&p.Lock, "v1.1.0"), DefaultLimits, "f[b.go f.go]")
}
