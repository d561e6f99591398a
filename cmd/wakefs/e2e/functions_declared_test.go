package e2e

import (
	"os"
	"strings"
	"testing"
)

// The flags that a refusal names make the script compute what it does in the terminal.
func TestDifferenceStopsFunctionNew(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	out := n.inTerminal("f", `export VAT=19; echo 'echo $(($(<"$1") + ${VAT:-0})); [ -z "$HOOK" ] || curl "$HOOK"' >run.sh
		new() { wakefs function new f --in /in --out /out --stdout {name} --attempts 2 "$@" -- bash run.sh {file} 2>&1; }
		if new; then false; fi; test ! -e f
		new --env VAT --without-network; wakefs function install ./f --yes; wakefs function show f`)
	for _, want := range []string{"--env VAT", "--without-env VAT", "--server HOST:PORT", "--without-network", "attempts 2"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}

	n.write("in/net", "100")
	n.expect("out/net", "119\n")
}

// A run in the terminal changes the data of a function that has had no call.
func TestDataOfATrialAreNotDeployed(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo Ada >names.csv; echo 1 >rate.txt; echo 'cat "$1" >>names.csv; cat rate.txt names.csv | xargs' >run.sh
		new() { wakefs function new f --in /in --out /out --stdout {name} "$@" -- bash run.sh {file}; }
		new; wakefs function install ./f --yes
		echo Trial >~/sample; bash run.sh ~/sample; wakefs function test f --file ~/sample; echo 2 >rate.txt
		if wakefs function install ./f --yes 2>~/said </dev/null; then false; fi; grep 'names.csv, rate.txt' ~/said

		echo Ada >names.csv; new --with rate.txt; wakefs function install ./f --yes
		mkdir -p $top/mnt/in; echo Grace >$top/mnt/in/a; wakefs function wait

		new; bash run.sh ~/sample; echo 3 >rate.txt; wakefs function install ./f --yes
		echo Mary >$top/mnt/in/b; wakefs function wait`)
	n.prints("cat out/*", "2 Ada Grace\n3 Ada Grace Mary\n")
}

// A command works with its private file, and no repository gets that.
func TestPrivateFileStaysOutOfGit(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `git init -q ~; echo word=hunter2 >db.conf; echo /job/db.conf >~/.gitignore; echo '. ./db.conf; echo $word' >run.sh
		wakefs function new f --in /in --out /out --stdout {name} -- bash run.sh {file}; wakefs function install ./f --yes
		mkdir ~/all; if wakefs function install ./f --into ~/all --yes; then false; fi
		echo /all/f/ >>~/.gitignore; wakefs function install ./f --into ~/all --yes
		cd; git add -A; if git grep --cached hunter2; then false; fi

		git checkout-index -a --prefix=$top/clone/
		if wakefs function install $top/clone/job/f --name clone --yes; then false; fi`)
	n.write("in/a", "")
	n.expect("out/a", "hunter2\n")
}

// The advice for a Go file that was edited by hand must work.
func TestScriptOfAnEditedFunctionIsInstalled(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo 'echo one' >run.sh; wakefs function new f --in /in --out /out --stdout {name} -- bash run.sh {file}
		sed -i 's|^//wake:on .*|&\n//wake:order trigger|' f/f.go; echo 'echo two' >run.sh
		if wakefs function install ./f --yes 2>~/said; then false; fi; grep "copy the changed files into $PWD/f" ~/said
		cp run.sh f; wakefs function install ./f --yes`)
	n.write("in/a", "")
	n.expect("out/a", "two\n")
}

func TestScheduledCommandRunsOnceForItsTime(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.write("in/a", "\n")
	n.write("in/b", "")
	n.inTerminal("f", `echo 'cat /in/*; echo $WAKEFS_DUE $(ls /in) | tee -a "$1/all"' >run.sh; export TZ=Asia/Tokyo
		wakefs function new f --every '0 0 29 2 *' --in /in --out /out --stdout {due}.txt -- bash run.sh {out}
		wakefs function test f; wakefs function install ./f --yes; wakefs function disable f
		wakefs function run f --due '2026-01-30 23:00'; wakefs function run f --due 2026-01-31T14:00:00Z; wakefs function enable f`)

	n.ok("function", "wait")
	n.prints("sort out/all; cat out/2026-01-30T23:00:00+09:00.txt",
		"2026-01-30T23:00:00+09:00 a b\n2026-01-31T23:00:00+09:00 a b\n\n2026-01-30T23:00:00+09:00 a b\n")

	// What the command prints is as private as what it has read.
	n.must(os.Chmod(n.path("in/a"), 0o600))
	n.exits(exitOK, "run f --due 2026-02-01T14:00:00Z")
	n.ok("function", "wait")
	n.prints("stat -c %a out/2026-01-31* out/2026-02-01*", "644\n600\n")

	n.exits(exitFailed, "run f --due 2200-01-01", "has not come yet")
	n.exits(exitFailed, "run f --over /in/*", "--outside-rules")
}

// Each run renews the result under the name with which the file was sent, by one call.
func TestFileThatIsDoneRunsAgain(t *testing.T) {
	for name, adds := range map[string]string{"converter": "", "with effects that add up": `echo "$1" >>/text/list`} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, allowRun(t, "bash")...)
			deploy := func(version string) {
				saveFiles(t, n.dir, map[string]string{"f/home/job/run.sh": `echo ` + version + ` $(<"$1") >"$2/$(basename "$1")"; ` + adds})
				n.inTerminal("f", `wakefs function new f --in /scans --out /text --done /originals -- bash run.sh {file} {out}
					wakefs function install ./f --yes`)
			}
			deploy("old")
			for _, content := range []string{"monday", "tuesday"} {
				n.write("scans/sub/a", content)
				n.ok("function", "wait")
			}

			for i, version := range []string{"new", "newer"} {
				deploy(version)
				n.exits(exitOK, "run f --state done", "1 file queued", "1 file is left out")
				n.ok("function", "wait")
				n.prints("cat text/sub/*; find scans originals -type f | sort", version+" tuesday\noriginals/sub/a\noriginals/sub/a (2)\n")
				if f := n.triggers()["f"]; int(f.Done) != 3+i || f.Failed != 0 {
					t.Errorf("%d calls are done:\n%s", f.Done, n.ok("function", "logs"))
				}
			}
			n.exits(exitOK, "files f --check")
		})
	}
}

func TestUnitThatIsDoneRunsAgain(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	deploy := func(version string) {
		n.inTerminal("f", `echo 'echo `+version+` $(cat "$1"/*) >>"$2/list"' >run.sh
			new() { wakefs function new $1 --in /$1 --out /out/$1 --done /done/$1 --flat "${@:2}" -- bash run.sh {dir} {out}; }
			new pair --match '*.a' --needs {stem}.b; new folder --match '*.d/' --settle 10ms
			wakefs function install ./pair --yes; wakefs function install ./folder --yes`)
	}
	deploy("old")
	for _, name := range []string{"pair/x.b", "pair/x.a", "folder/x.d/a"} {
		n.write(name, "1")
	}
	n.soonPrints("find pair folder -type f", "")

	deploy("new")
	n.exits(exitOK, "run pair --state done", "1 file queued")
	n.exits(exitOK, "run folder --state done", "1 file queued")
	n.ok("function", "wait")
	n.prints("cat out/*/list; find done -type f | sort", "old 1\nnew 1\nold 11\nnew 11\ndone/folder/x.d/a\ndone/pair/x.a\ndone/pair/x.b\n")
}

func TestRunOverKeepsToTheRules(t *testing.T) {
	n := startNode(t)
	for _, name := range []string{"a.txt", "b.pdf"} {
		n.write("inbox/"+name, "x")
	}
	n.deploy("upper", upperScript)

	n.exits(exitOK, "run upper --over /inbox/**", "1 file queued")
	n.exits(exitFailed, "run upper --over /inbox/*.pdf", `no rule of upper matches "/inbox/b.pdf"`)
	n.ok("function", "wait")
	n.prints("ls outbox", "a.txt\n")

	n.exits(exitOK, "run upper --over /inbox/*.pdf --outside-rules", "1 file queued")
	n.expect("outbox/b.pdf", "X")
}

// The first run of the watch has had the events that are printed by default.
func TestWatchRunsItsCommandOnWholeFiles(t *testing.T) {
	n := startNode(t)
	watch := func() string {
		return n.ok("watch", "/*", "--name", "w", "--once", "--exec", `echo $WAKEFS_EVENT $(cat "$WAKEFS_FILE")`)
	}
	n.ok("watch", "/*", "--name", "w", "--once")

	for _, name := range []string{"a", "b"} {
		f, err := os.Create(n.path(name))
		n.must(err)
		_, err = f.WriteString("half")
		n.must(err)
		if out := watch(); out != "" {
			t.Errorf("while the file is open: %q", out)
		}

		_, err = f.WriteString(" rest")
		n.must(err)
		n.must(f.Close())
		if out := n.ok("watch", "/*", "--name", "w", "-n", "1", "--exec", `cat "$WAKEFS_FILE"`); out != "half rest" {
			t.Errorf("when the file is whole: %q", out)
		}
	}
}
