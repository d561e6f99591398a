package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/testkit/imagetest"
)

// toolImage returns an archive whose entry point marks its first argument with an edition, into its
// second. No machine has that program.
func toolImage(t *testing.T, edition string, more ...imagetest.Files) string {
	files := imagetest.Files{
		"/opt/tool/mark": {Text: "#!/bin/bash\n[ ! -e /opt/seen ] && : >/opt/seen && echo \"$(<$1) $EDITION\" >>\"$2\" && [[ $1 != bad* ]]\n"},
		"/etc/passwd":    {Text: "app:x:1234:77::/home/app:/bin/bash\n"},
		"/link":          {Link: "/srv/behind"},
		"/machine":       {Link: "/proc/self/root"},
		"/usr/doc/a":     {Text: "the image's\n"},
		"/opt/":          {Owner: 1234},
		"/tmp/":          {Mode: 0o1777},
	}
	files.AddPrograms(t, "bash", "cat", "chown", "head", "ls", "mkdir", "mv", "rm")
	config := imagetest.Config{
		Entrypoint: []string{"mark"}, Env: []string{"PATH=/opt/tool:/bin", "EDITION=" + edition}, User: "app", WorkingDir: "/data",
	}
	return string(imagetest.Docker(t, config, append([]imagetest.Files{files}, more...)...))
}

// inFolder runs commands in the node's folder, all of which must succeed.
func (n *testNode) inFolder(lines string, want ...string) string {
	n.t.Helper()
	return n.typed("(export XDG_CACHE_HOME=$PWD/cache; set -e; "+lines+") 2>&1; echo exit $?", append(want, "exit 0\n")...)
}

// soonLists waits until `function list` has a text.
func (n *testNode) soonLists(text string) {
	n.t.Helper()
	n.eventually("the list says "+text, func() error {
		if list := n.ok("function", "list"); !strings.Contains(list, text) {
			return fmt.Errorf("%s", list)
		}
		return nil
	})
}

// soonLogs waits until the log of a function has a text.
func (n *testNode) soonLogs(function, text string) {
	n.t.Helper()
	n.eventually("the log says "+text, func() error {
		if log := n.ok("function", "logs", function); !strings.Contains(log, text) {
			return fmt.Errorf("%s", log)
		}
		return nil
	})
}

// needsScratch reports whether each container needs scratch space, as before Linux 6.6.
func needsScratch(t *testing.T) bool {
	t.Helper()
	inMemory, err := unix.MemfdCreate("probe", unix.MFD_CLOEXEC)
	succeed(t, err)
	defer unix.Close(inMemory)
	if unix.Fsetxattr(inMemory, "user.probe", nil, 0) == nil {
		return false
	}

	if unix.Setxattr(t.TempDir(), "user.probe", nil, 0) != nil {
		t.Skip("needs Linux 6.6, or a TMPDIR with extended attributes")
	}
	return true
}

// withTool adds the flags with which `function new` uses tool.tar on this kernel.
func withTool(t *testing.T, flags string) string {
	if needsScratch(t) && !strings.Contains(flags, "scratch=") {
		flags = "--budget scratch=1GiB " + flags
	}
	return "--image mnt/images/tool.tar " + flags
}

func newMark(t *testing.T) string {
	return "wakefs function new mark " + withTool(t, "--in /in --out /out --failed /failed --volume {dir}:/data -- {name} {out}/{stem}.out")
}

func TestImageJourney(t *testing.T) {
	n := startNode(t, "--scratch", t.TempDir())
	first := toolImage(t, "one")
	n.write("images/tool.tar", first)
	n.inFolder(newMark(t)+"; echo sample >a.txt; wakefs function test mark --file a.txt", "it runs: mark {name}", "sample one")
	n.inFolder("wakefs function install ./mark --allow --yes", "has the image")

	n.write("in/may: 1/a.txt", "a")
	n.write("in/b.txt", "b")
	n.write("in/bad.txt", "c")
	n.ok("function", "wait")
	n.prints("grep -r . out | sort; ls failed", "out/b.out:b one\nout/may: 1/a.out:a one\nbad.txt\nbad.txt.error.txt\n")

	// A new image under the same name.
	n.write("images/tool.tar", toolImage(t, "two"))
	n.soonLists(`"/images/tool.tar" has changed`)
	n.write("in/c.txt", "c")
	n.inFolder("wakefs function install ./mark --allow --yes", "brought mark up to date")
	n.expect("out/c.out", "c two\n")

	// A rollback needs the earlier archive.
	n.inFolder("rm mnt/images/tool.tar; wakefs function rollback mark")
	n.soonLists(`"/images/tool.tar" is missing`)
	n.write("in/d.txt", "d")
	n.write("images/tool.tar", first)
	n.expect("out/d.out", "d one\n")

	n.stop()
	n.start()
	n.write("in/e.txt", "e")
	n.expect("out/e.out", "e one\n")

	n.ok("function", "remove", "mark", "--yes")
	n.eventually("the node deletes the image", func() error {
		if left, _ := filepath.Glob(n.data + "/images/*-*"); left != nil {
			return fmt.Errorf("%q", left)
		}
		return nil
	})
}

// Each case has a file a in its folder in, and prints into its result. `make images` compares more
// with podman.
func TestContainerCases(t *testing.T) {
	n := startNode(t, "--scratch", t.TempDir())
	n.write("images/tool.tar", toolImage(t, "one"))
	n.write("conf/x.yml", "setting\n")
	n.script("ln -s /etc mnt/escape")

	for i, c := range []struct{ name, flags, script, prints, log string }{
		{name: "user", script: `echo $UID $GROUPS $HOME $PWD; while read k v; do [ $k != CapEff: ] || echo $v; done </proc/self/status`,
			prints: "1234 77 /home/app /data\n0000000000000000\n"},
		// The pattern leaves out the libraries that the image has in /usr/lib.
		{name: "nothing of the machine", flags: "--env A=b --workdir /new", script: `echo $A $PWD $TZ $LANG; ls /sys/class/net; ls -d /usr/[!l]*`,
			prints: "b /new\nlo\n/usr/doc\n"},
		{name: "the root is writable", flags: "--user 0", script: `rm -r /usr/doc; mkdir /usr/doc; ls /usr/doc; chown 5:5 /usr/doc; echo ok`, prints: "ok\n"},
		{name: "on scratch space", flags: "--user 0:0 --budget scratch=1GiB,memory=64MiB",
			script: `head -c 100M /dev/zero >/big; rm -r /usr/doc; mkdir /usr/doc; echo ok`, prints: "ok\n"},
		{name: "volumes", flags: "--volume {dir}:/tmp --volume {dir}:/link --volume {dir}:/usr/doc --volume /conf/x.yml:/etc/x.yml:ro",
			script: `cat /tmp/a /srv/behind/a /usr/doc/a /etc/x.yml`, prints: "aaasetting\n"},
		{name: "read-only", flags: "--volume {dir}:/data:ro,z --volume {dir}:{dir}", script: `rm a || ls`, prints: "a\n"},

		{name: "moved away", flags: "--volume {dir}:/data", script: `mv a /opt/`, log: `to "/opt/a", which is discarded`},
		{name: "a file without a name on scratch space", flags: "-u 0 --budget scratch=8MiB",
			script: `exec 3>/big; rm /big; head -c 20M /dev/zero >&3; read -t 600 <> <(:)`, log: "scratch budget of 8MiB exceeded"},
		{name: "a link out of the image", flags: "--volume {dir}:/machine/x", script: `true`, log: "cannot mount"},
		{name: "a link out of the view", flags: "--volume /escape:/data:ro", script: `cat passwd`, log: "cannot give the container"},
	} {
		f := fmt.Sprint("c", i)
		saveFiles(t, n.dir, map[string]string{"script": c.script})
		n.inFolder(fmt.Sprintf(`wakefs function new %s --in /%[1]s/in --out /%[1]s/out --stdout {name} %s \
			--entrypoint bash -- -ec "$(cat script)"; wakefs function install ./%[1]s --allow --yes`, f, withTool(t, c.flags)))
		n.write(f+"/in/a", "a")

		t.Log(c.name)
		if c.log == "" {
			n.expect(f+"/out/a", c.prints)
			continue
		}
		n.soonLogs(f, c.log)
		n.prints("find "+f+" -name a", f+"/in/a\n")
	}

	tool := withTool(t, "")
	n.inFolder(`wakefs function new lost `+tool+` --in /lost -- {file} /tmp/result.txt
		echo x >x; wakefs function test lost --file x`, `left "/tmp/result.txt"`, "--volume")
	n.inFolder(`mkdir mnt/scripts; printf '#!/bin/bash\ncat /conf/x.yml' >mnt/scripts/run; chmod +x mnt/scripts/run
		wakefs function new own `+tool+` -v /scripts:/s:ro -v /conf:/conf --entrypoint /s/run -- {file}
		wakefs function test own --file x`, "setting")

	// A volume that names --out follows that parameter.
	n.inFolder(`wakefs function new set ` + tool + ` --in /set --out /first -v /first:/data -- {file} result
		wakefs function install ./set --allow --yes; wakefs function set set Out=/second`)
	n.write("set/a", "a")
	n.expect("second/result", "a one\n")
}

// Without scratch space, a container writes to memory, or the node says why it takes no calls.
func TestContainerWithoutScratch(t *testing.T) {
	n := startNode(t)
	n.write("images/tool.tar", toolImage(t, "one"))
	n.inFolder(`wakefs function new fill --image mnt/images/tool.tar --in /in --user 0 --budget memory=64MiB \
		--entrypoint bash -- -c 'head -c 100M /dev/zero >/big; true'`)
	installed := n.typed("wakefs function install ./fill --allow --yes 2>&1")
	n.write("in/a", "a")

	if needsScratch(t) {
		const advice = "--budget scratch=SIZE"
		if !strings.Contains(installed, advice) {
			t.Errorf("function install does not advise %s:\n%s", advice, installed)
		}
		n.soonLists(advice)
		return
	}
	n.soonLogs("fill", "memory budget of 64MiB exceeded")
}

func TestImageRefusals(t *testing.T) {
	n := startNode(t)
	n.write("images/tool.tar", toolImage(t, "one"))
	n.write("images/shell.tar", string(imagetest.Docker(t, imagetest.Config{Entrypoint: []string{"bash", "-c"}}, imagetest.Files{})))
	n.write("images/text.tar", "no archive")
	n.script("cp mnt/images/tool.tar local.tar; mkdir models")

	const tool = "--image mnt/images/tool.tar "
	for flags, want := range map[string]string{
		"--image pandoc/latex":                                     "pulls nothing from a registry",
		"--image local.tar":                                        "copy it into the mount",
		"--image mnt/images/text.tar":                              "docker save",
		"--volume {dir}:/data -- true":                             "--volume needs the archive of an image",
		"--image mnt/images/shell.tar -- 'cat {file}'":             "  -- 'sort <",
		"--image mnt/images/shell.tar -- sh -c 'cat $1' sh {file}": "leave out sh -c",
		tool + "--rm":                                              "a container is always removed",
		tool + "--user 'a b'":                                      "is not a user of an image",
		tool + "--warm":                                            "--warm does not go with --image",
		tool + "--with models":                                     "--with does not go with --image",
		tool + "--volume $PWD/models:/models":                      "is not in wakefs",
		tool + "--volume models:/models":                           "is not in wakefs",
		tool + "--volume /none:/models:ro":                         "wakefs has no /none",
		tool + "--volume {dir}:data":                               "write FOLDER:PATH",
		tool + "--volume {dir}:/proc/x":                            "cannot be at",
		tool + "--volume {dir}:/a --volume {out}:/a/b":             "overlap",
		tool + "--in /data --volume {dir}:/data -- {file}":         "does not have {file} at its own path",
		tool + "-- sh -c 'cat {file}'":                             "could run as code",
		tool + "--entrypoint ''":                                   "no ENTRYPOINT or CMD",
	} {
		if out := n.typed("wakefs function new f " + flags + " 2>&1; echo exit $?"); !strings.Contains(out, want) || strings.Contains(out, "exit 0") {
			t.Errorf("%s: want %q:\n%s", flags, want, out)
		}
	}
}

// A digest gives nothing to a user who cannot read the archive, although the node has its tree.
func TestImageOfAnotherUser(t *testing.T) {
	testkit.NeedRoot(t) // to install a function for another user
	n := startNode(t, "--scratch", t.TempDir())
	n.write("images/tool.tar", toolImage(t, "one"))
	n.inFolder(`chmod 600 mnt/images/tool.tar; mkdir -m 777 mnt/in2 mnt/out2; ` + newMark(t) + `; wakefs function install ./mark --allow --yes
		wakefs function install ./mark --name other --owner 1501 --set In=/in2 --set Out=/out2 --yes`)
	n.write("in2/a.txt", "a")
	n.soonLists(`user 1501, who owns the function, may not read "/images/tool.tar"`)
	n.prints("ls out2", "")

	n.script("chmod 644 mnt/images/tool.tar")
	n.expect("out2/a.out", "a one\n")
}

// The container asks the test before it ends, so each node is known to be within a call.
func TestImageOnThreeNodes(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	defer server.Close()
	at, flags := testkit.Addr(t), []string{"--allow-run-files", "--allow-tcp", server.Addr().String(), "--workers", "1", "--scratch", t.TempDir()}
	nodes := threeNodes(t, at, flags...)
	a := nodes[0]

	many := imagetest.Files{}
	for i := range 5000 {
		many[fmt.Sprint("/many/", i)] = imagetest.File{Text: "x"}
	}
	a.write("images/tool.tar", toolImage(t, "one", many))
	a.inFolder(fmt.Sprintf(`wakefs function new mark %s --in /in --out /out --server %s --concurrency 3 \
		--entrypoint bash -- -c 'mark $1 $2; read </dev/tcp/%s; true' bash {file} {out}/{name}; cp -r mark mnt/triggers/`,
		withTool(t, ""), server.Addr(), strings.Replace(server.Addr().String(), ":", "/", 1)))

	nodes[1].killWhenItUnpacks()
	nodes[1].start()
	a.eventually("all nodes have the image", func() error {
		if out, _, _ := a.run("function", "show", "mark"); strings.Count(out, "has the image") != 3 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	for _, n := range nodes {
		if out := n.script("cd %s/images; find . -maxdepth 1 -name 'part-*'; ls */root/many | wc -l", n.data); out != "5000" {
			t.Errorf("a node has in its cache: %s", out)
		}
	}

	const files = 9
	var want string
	for i := range files {
		a.write(fmt.Sprint("in/", i), fmt.Sprint(i))
		want += fmt.Sprint(i, " one\n")
	}
	var held []net.Conn
	for range nodes {
		c, err := server.Accept()
		succeed(t, err)
		held = append(held, c)
	}
	for _, n := range nodes {
		if !n.hasSandbox() {
			t.Fatalf("%s has none of the three calls", n.dir)
		}
	}

	nodes[2].kill()
	for _, c := range held {
		c.Close()
	}
	go func() {
		for c, err := server.Accept(); err == nil; c, err = server.Accept() {
			c.Close()
		}
	}()
	a.soonPrints("cat out/*", want)
	a.ok("function", "wait")
	a.prints("cat out/*", want)
}

// killWhenItUnpacks kills the node once it has begun to unpack an image.
func (n *testNode) killWhenItUnpacks() {
	n.t.Helper()
	n.eventually("the node unpacks", func() error {
		if begun, _ := filepath.Glob(n.data + "/images/*-*"); begun == nil {
			return os.ErrNotExist
		}
		return nil
	})
	n.kill()

	begun, _ := filepath.Glob(n.data + "/images/*-*")
	n.t.Logf("killed with %q", begun)
}

// hasSandbox reports whether a process of the machine is the sandbox of one of the node's programs.
func (n *testNode) hasSandbox() bool {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.cmd.Process.Pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			if name, _ := os.ReadFile("/proc/" + child + "/cmdline"); strings.HasPrefix(string(name), "wakefs-sandbox") {
				return true
			}
		}
	}
	return false
}
