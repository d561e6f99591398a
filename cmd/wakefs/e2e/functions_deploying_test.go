package e2e

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// typed runs a shell line beside the mount, and checks parts of what it prints.
func (n *testNode) typed(line string, want ...string) string {
	n.t.Helper()
	out := n.shell()(line)
	for _, text := range want {
		if !strings.Contains(out, text) {
			n.t.Fatalf("%s\nprints no %q:\n%s", line, text, out)
		}
	}
	return out
}

func TestStateOfOrdinaryUsers(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t, allowRun(t, "bash")...)
	saveFiles(t, n.dir, map[string]string{"keep.sh": `echo "$1" >>seen.log`})
	n.typed(`wakefs function new keep --in /in -- bash keep.sh {file} &&
		mkdir -m 777 mnt/in mnt/outbox && cp -r keep mnt/triggers/ &&
		for user in ada:1501 bob:1502; do
			mkdir ${user%:*} && cp -r keep ${user%:*} && chown -R ${user#*:} ${user%:*} && cp -a ${user%:*} mnt/triggers/
		done &&
		wakefs function install ./keep --name given --owner 1503 --yes &&
		wakefs function install ./keep --name idle --owner 1503 --set In=/none --yes &&
		wakefs function disable keep && wakefs function wait && echo deployed`, "deployed")

	// The first of the users' calls finds no /state.
	n.write("in/a", "a")
	for _, name := range []string{"ada.keep", "bob.keep", "given"} {
		n.expect("state/"+name+"/seen.log", "/in/a\n")
	}
	n.ok("function", "enable", "keep")
	n.expect("state/keep/seen.log", "/in/a\n")
	n.prints("stat -c '%n %u %a' state state/*",
		"state 0 755\nstate/ada.keep 1501 700\nstate/bob.keep 1502 700\nstate/given 1503 700\nstate/keep 0 700\n")
	for name, f := range n.triggers() {
		if f.Failed > 0 {
			t.Errorf("%s has failed:\n%s", name, n.ok("function", "logs", name))
		}
	}

	// A call that may have reached a server is not to be repeated, so it gets the folder first.
	n.typed(`touch post.sh && wakefs function new post --in /in --server 127.0.0.1:1 -- bash post.sh {file} &&
		wakefs function install ./post --owner 1503 --allow --yes`, "Allowed on this node.")
	n.write("in/b", "b")
	n.ok("function", "wait")
	n.prints("stat -c '%u %a' state/post", "1503 700\n")
}

// The node makes a function's own folder in /state, and nothing else.
func TestStateGivesNoOtherRights(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	saveFiles(t, n.dir, map[string]string{"f.go": `//wake:on arrive /in/*
//wake:allow read /in
//wake:allow write ${State} /elsewhere
//wake:attempts 1
package f

import "github.com/wakefs/wakefs/triggers/wake"

//wake:param folder
var State = "/state/${function}"

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile(State+"/"+e.Name, nil) }
`})
	n.typed("wakefs function install ./f.go --owner 1501 --yes", "State=/state/f (default)", "is live")

	for _, step := range []struct{ name, setUp, want string }{
		{"link", "mkdir in elsewhere && ln -s /elsewhere state", "elsewhere 0\n"},
		{"user", "rm state && install -d -o 1502 state", "elsewhere 0\nstate 1502\n"},
		{"taken", "chown 0 state && mkdir state/f", "elsewhere 0\nstate 0\nstate/f 0\n"},
	} {
		n.prints(step.setUp, "")
		n.write("in/"+step.name, "x")
		n.shows("function dead", "/in/"+step.name, "permission denied")
		n.prints(`find elsewhere state ! -type l -printf '%p %U\n'`, step.want)
	}

	n.prints("rmdir state/f", "")
	n.ok("function", "set", "f", "State=/state/other")
	n.write("in/other", "x")
	n.shows("function dead", "/in/other")
	n.prints("ls state", "")
}

func TestInstallAndAllow(t *testing.T) {
	allowRun(t, "cp", "cat")
	n := startNode(t)
	for _, name := range []string{"a.txt", "sub/b.txt", "c.jpg"} {
		n.write("in/"+name, name)
	}

	const create, install = "wakefs function new job --in /in --out /out --match '*.txt' ", "wakefs function install ./job --allow"
	const run = "wakefs function run job --over '/in/**/*.txt'"
	n.typed(create+"-- cp {file} {out} && "+install, "if you agree, add --yes")
	n.typed(install+" --yes", "is live", "Allowed on this node.", "2 matching files are there already", run)
	n.typed(run, "2 files queued")
	n.expect("out/sub/b.txt", "sub/b.txt")
	n.ok("function", "wait")

	if out := n.typed(install+" --yes", "is up to date", "already allows"); strings.Contains(out, "matching") {
		t.Errorf("it counts files that it has handled:\n%s", out)
	}

	n.typed(create+"--stdout {out}/{stem}.out -- cat {file} && "+install+" --yes", "WIDER", "is live", "Allowed on this node.")
	n.write("in/d.txt", "d")
	n.expect("out/d.out", "d")

	// A copied function that was edited is replaced only by the command that the refusal names.
	n.typed(`wakefs function new copied --in /in -- cp {file} {out} && cp -r copied mnt/triggers/ &&
		sed -i '1i // edited' mnt/triggers/copied/copied.go &&
		wakefs function allow copied --yes`, "4 matching files are there already")
	n.typed(`wakefs function new copied --in /in -- cat {file} &&
		eval "$(wakefs function install ./copied --allow --yes 2>&1 | tail -n 1) --yes"`, "is live")

	n.script("mkdir mnt/many && cd mnt/many && seq 1001 | xargs touch")
	n.typed("wakefs function install ./copied --name many --set In=/many --yes", "More than 1000 matching files")
}

// A script is edited, tried in the terminal, and deployed again with one command.
func TestSecondDayOfAScript(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	out := n.inTerminal("f", `echo 100 >~/.number; echo 'n=$(($(<~/.number) + 1)); echo $n >~/.number; echo old $n' >run.sh
		wakefs function new f --in /in --out /out --stdout {name} -- bash run.sh {file}
		cp -r f $top/mnt/triggers/; wakefs function wait; mkdir $top/mnt/in
		for x in a b; do touch $top/mnt/in/$x; wakefs function wait; done

		sed -i s/old/new/ run.sh; bash run.sh
		if PYTHONPATH=/other wakefs function install ./f --yes 2>&1; then false; fi
		cd; wakefs function install ./job/f --yes 2>&1; touch $top/mnt/in/c; wakefs function wait
		cp .number $top/mnt/state/f/.home/; touch $top/mnt/in/d; wakefs function wait

		echo '# by hand' >>$top/mnt/triggers/f/run.sh; wakefs function wait
		if wakefs function upgrade f --dry-run 2>&1; then false; fi
		sed -i s/new/third/ job/run.sh; wakefs function test job/f --file .number`)

	n.prints("cat out/*", "old 101\nold 102\nnew 103\nnew 102\n")
	for _, want := range []string{
		"has an old copy of run.sh", "brought f up to date with run.sh", "calls have changed /state/f/.home/.number, so it is kept",
		"-# by hand", "third 102",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
}

// A new rule is deployed, and what a trial has left among the live data is not.
func TestAddedFilesOfASecondDay(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	out := n.inTerminal("f", `mkdir rules; echo 1 >rules/1; echo first >once.txt
		echo 'mkdir -p spool; cp "$1" spool/; cat rules/* spool/* once.txt | xargs; rm -f once.txt' >run.sh
		echo 'basename "$1" >>job.log' >>run.sh
		wakefs function new f --in /in --out /out --stdout {name} -- bash run.sh {file}
		wakefs function install ./f --yes; mkdir -p $top/mnt/in; echo a >$top/mnt/in/a; wakefs function wait

		echo 2 >rules/2; wakefs function install ./f --yes 2>&1; echo b >$top/mnt/in/b; wakefs function wait

		echo trial >~/sample; bash run.sh ~/sample; echo second >once.txt
		wakefs function install ./f --yes 2>&1; echo c >$top/mnt/in/c; wakefs function wait`)

	n.prints("cat out/*", "1 a first\n1 2 a b\n1 2 a b c\n")
	for _, want := range []string{"up to date with rules/2", "spool/sample is left out", "calls have removed /state/f/once.txt"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
}

func TestAdviceForCommandNamesFlags(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	saveFiles(t, n.dir, map[string]string{"sample": "x"})

	const try = " && wakefs function test f --file sample"
	for _, tt := range []struct{ line, want string }{
		{`--budget write=1KiB -- bash -c 'head -c 9999 /dev/zero >$0/big' {out} {file}`, "with --budget write=1MiB"},
		{`-- bash -c 'cd ${0%/*} && mkdir ../done' {file}`, "with --write FOLDER"},
		{`--needs {stem}.xml -- bash -c 'cat $0' {file}`, "(--needs {stem}.xml)"},
	} {
		if out := n.typed("wakefs function new f "+tt.line+try, tt.want); strings.Contains(out, "//wake:") {
			t.Errorf("%s\nnames a directive:\n%s", tt.line, out)
		}
	}
}

// Copies of private files stay private, and the names of the others stay with their author.
func TestCommandLeavesItsAuthor(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `touch ~/diary; echo password >~/.netrc; echo 'cat ~/.netrc $1' >run.sh; mkdir $top/published
		wakefs function new f -- bash run.sh {file}; grep diary f/f.terminal-names
		wakefs function install ./f --into $top/published --yes; test $(stat -c %a $top/published/f/f.terminal) = 600
		wakefs function install ./f --owner 1500 --yes

		echo '# new' >>run.sh; chmod 644 $top/published/f/*
		wakefs function upgrade f --into $top/published --yes; test $(stat -c %a $top/published/f/f.terminal) = 600
		wakefs function install ./f --yes; grep new $top/mnt/triggers/f/run.sh
		if grep -r diary $top/published $top/mnt/triggers/f; then false; fi`)
}

// The same holds for a folder of functions, also if only its label has the other owner.
func TestAppliedCommandLeavesItsAuthor(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `touch ~/diary; echo 'cat $1' >run.sh; mkdir mine theirs
		for name in own first second; do wakefs function new $name -- bash run.sh {file}; done
		mv own mine; wakefs function apply mine --yes; grep -r diary $top/mnt/triggers/own

		mv first theirs; wakefs function apply theirs --label theirs --owner 1500 --yes
		mv second theirs; wakefs function apply theirs --label theirs --yes
		wakefs function apply theirs --label theirs --dry-run --exit-code
		wakefs function apply mine --owner 1500 --allow-wider --yes
		test -e $top/mnt/triggers/second/run.sh
		if grep -r diary $top/mnt/triggers/{own,first,second}; then false; fi`)
}
