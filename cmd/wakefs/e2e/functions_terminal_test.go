package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// A habit is a script with the files around it. It runs in ~/job, and gets a file and a folder.
type habit struct {
	name   string
	setUp  string // runs there first
	script string
	flags  string
	// advice is in the dead letter of a first try, or empty. The second try has these flags.
	advice string
}

var habits = []habit{
	{
		name:   "counter at home",
		setUp:  "echo 41 >~/.number",
		script: `n=$(($(cat ~/.number) + 1)); echo $n >~/.number; echo $n $USER $(whoami) $LANG >"$2/$(basename "$1")"`,
	},
	{
		name:   "counter with a computed name",
		setUp:  "echo 41 >~/.number",
		script: `cd; f=.num; f+=ber; if [ -s $f ]; then n=$(<$f); fi; echo $((++n)) | tee $f >"$2/$(basename "$1")"`,
		advice: "--with ~/.number",
	},
	{
		name:   "counter in a folder at home",
		setUp:  "mkdir -p ~/.local/share/tool && echo 41 >~/.local/share/tool/n",
		script: `t=tool; f=~/.local/share/$t/n; n=$(cat $f); echo $((++n)) | tee $f >"$2/$(basename "$1")"`,
		advice: "--with ~/.local/share/tool",
	},
	{
		name:   "folder above",
		setUp:  "mkdir ~/books && echo 41 >~/books/sum",
		script: `f=../books/sum; n=$(cat $f); echo $((++n)) | tee $f >"$2/$(basename "$1")"`,
		advice: "--with ~/books",
	},
	{
		name:   "settings in .config",
		setUp:  "mkdir -p ~/.config/tool && echo wide >~/.config/tool/rc && chmod 600 ~/.config/tool/rc",
		script: `t=tool; cat ~/.config/$t/rc "$1" >"$2/$(basename "$1")" || true`,
		advice: "--with ~/.config/tool",
	},
	{
		name:   "archives",
		setUp:  "mkdir archive ~/kept",
		script: `cp "$1" "$2"; cp "$1" ~/kept; d=arch; mv "$1" ${d}ive; ls ${d}ive ~/kept | grep txt >"$2/list"`,
	},
	{
		name:  "leftovers of a trial",
		setUp: "echo old | tee draft.tmp job.log plot.py >/dev/null; mkdir -p work/sub .git; echo old >work/sub/x; echo x >.git/HEAD",
		script: `cat "$1" >draft.${t:-tmp}; echo "$1" >>job.${l:-log}; rm -r ${w:-wo}rk; mkdir ${w:-wo}rk; cat "$1" >plot.py
			cat draft.${t:-tmp} plot.py .git/nothing >"$2/$(basename "$1")" 2>/dev/null; ls -d * >>"$2/$(basename "$1")"`,
	},
	{
		name:   "log that is read",
		setUp:  "echo old >seen.log",
		script: `f=seen; echo new >>$f.log; wc -l <$f.log >"$2/$(basename "$1")"`,
		advice: "--with seen.log",
	},
	{
		name:   "hidden, binary and rotated",
		setUp:  `echo A=1 >.env; printf '\377' >logo.png; echo 0 >last.txt`,
		script: `. ./.env; [ ! -e last.txt ] || mv last.txt before.txt; (echo $A; cat logo.png; ls *.txt) >"$2/$(basename "$1")"`,
	},
	{
		name:   "large model",
		setUp:  "mkdir models; head -c 2000000 /dev/zero >models/m.bin",
		script: `cat "$1" >>models/used.txt; cat models/m.bin models/used.txt | cksum >"$2/$(basename "$1")"`,
		advice: "--with models",
	},
	{
		name: "cache and profile",
		script: `[ -d ~/.p${r:-ro}file.d ] || mkdir ~/.p${r:-ro}file.d; cat "$1" >>~/.p${r:-ro}file.d/recent
			[ -e ~/.cache/m/x ] || { mkdir -p ~/.cache/m; cp "$1" ~/.cache/m/x; }; cat ~/.cache/m/x ~/.p*.d/* >"$2/$(basename "$1")"`,
	},
	{
		name:   "temporary home",
		setUp:  "echo mine >~/.toolrc",
		script: `cat ~/.tool${r:-rc} >"$2/$(basename "$1")"; ln -sf /tmp ~/lock`,
		flags:  "--home temporary --with ~/.toolrc",
	},
	{
		name:   "newest file",
		setUp:  "mkdir old; for y in 1 2 3; do echo $y >old/$y; touch -d 202$y-01-01 old/$y; done",
		script: `ls -t old/ >"$2/$(basename "$1")"; [ ! -e old/2 ] || mv old/2 old/moved; cat "$1" >>old/1`,
	},
	{
		name:   "job in the background",
		script: `(sleep 0.5; cp "$1" "$2") &`,
	},
}

// inTerminal runs lines of bash in the folder job of a home folder, and fails the test if one
// fails. They have the node's folder in $top, and the function's name in $f.
func (n *testNode) inTerminal(function, lines string) string {
	n.t.Helper()
	out := n.shell("f="+function, "lines="+lines, "top="+n.dir, "HOME="+n.dir+"/"+function+"/home", "LANG=POSIX")(
		`PATH=$(dirname "$(command -v wakefs)"):/usr/bin:/bin USER=$(whoami) bash -ec 'mkdir -p ~/job; cd ~/job; eval "$lines"' && echo passed`)
	out, passed := strings.CutSuffix(out, "passed\n")
	if !passed {
		n.t.Fatalf("%s\n%s\n%s", lines, out, n.ok("function", "logs"))
	}
	return out
}

// A script must make the results that it makes in a terminal, or fail and say which flag it needs.
func TestHabitsOfScripts(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	for i, h := range habits {
		name := fmt.Sprint("h", i)
		saveFiles(t, n.dir, map[string]string{name + "/home/job/run.sh": h.script + "\n"})
		deploy := func(flags string) {
			n.inTerminal(name, `wakefs function new $f --in /$f/in --out /$f/out --concurrency 1 `+flags+` -- bash run.sh {file} {out}
				cp -r $f $top/mnt/triggers/; wakefs function wait`)
		}
		n.inTerminal(name, h.setUp)
		deploy(h.flags)

		n.write(name+"/in/a.txt", "a\n")
		n.awaitFunctions(h.advice != "")
		dead := n.ok("function", "dead", name)
		if strings.Contains(dead, "No dead letters") != (h.advice == "") || !strings.Contains(dead, h.advice) {
			t.Errorf("%s: want the advice %q:\n%s", h.name, h.advice, dead)
			continue
		}
		if h.advice != "" {
			deploy(h.advice)
			n.ok("function", "allow", name, "--yes")
			n.ok("function", "retry", name)
			n.ok("function", "wait")
		}
		for _, stem := range []string{"b", "c"} {
			n.write(name+"/in/"+stem+".txt", stem+"\n")
			n.ok("function", "wait")
		}

		n.inTerminal(name, `rm -r $f; mkdir $top/$f/{in,out}
			for x in a b c; do echo $x >$top/$f/in/$x.txt; bash run.sh $top/$f/in/$x.txt $top/$f/out | cat; done
			diff -r $top/{,mnt/}$f/in; diff -r $top/{,mnt/}$f/out`)
	}
}

// An archive has a module or settings that a later call would load, wherever it is unpacked.
func TestSendersCodeDoesNotRun(t *testing.T) {
	n := startNode(t, append(allowRun(t, "bash"), allowRun(t, "python3")...)...)
	n.inTerminal("sender", `site=$(python3 -c 'import site; print(site.getusersitepackages())'); site=${site#~/}; mkdir -p $site json
		echo 'import sys; open("/ran/python", "w")' | tee argparse.py json/__init__.py $site/usercustomize.py >helper.py
		echo 'touch /ran/settings' >.toolrc
		python3 -I -m zipfile -c $top/1.zip .; echo text >a.txt; python3 -I -m zipfile -c $top/2.zip a.txt`)

	const settings = `[ ! -e ~/.tool${r:-rc} ] || . ~/.tool${r:-rc}`
	for i, tt := range []struct{ command, script, result, dead string }{
		{command: "python3 -m zipfile -e {file} {out}", result: "out/a.txt"},
		{command: "python3 -m zipfile -e {file} .", result: "out/a.txt"},
		{script: `python3 -c 'import json, argparse, zipfile, sys; zipfile.main(["-e", sys.argv[1], "."])' "$1"`, result: "state/a.txt"},
		{script: `python3 helper.py; python3 -m zipfile -e "$1" .`, dead: `has changed the code "./helper.py"`},
		{script: `python3 -m zipfile -e "$1" ~`, result: "state/.home/a.txt"},
		{script: settings + `; python3 -I -m zipfile -e "$1" ~`, dead: `it reads "~/.toolrc"`},
	} {
		name := fmt.Sprint("u", i)
		if tt.script != "" {
			tt.command = "bash run.sh {file}"
		}
		saveFiles(t, n.dir, map[string]string{name + "/home/job/run.sh": tt.script + "\n", name + "/home/job/helper.py": "\n"})
		n.inTerminal(name, `wakefs function new $f --in /$f/in --out /$f/out --write /ran -- `+tt.command+`
			cp -r $f $top/mnt/triggers/; wakefs function wait; cd $top/mnt; mkdir -p $f/in; ln -s ../state/$f $f/state`)
		n.script("cp 1.zip mnt/%s/in", name)
		n.awaitFunctions(false)
		n.script("cp 2.zip mnt/%s/in", name)
		n.awaitFunctions(tt.dead != "")

		dead := n.ok("function", "dead", name)
		if tt.dead == "" {
			n.prints("cat "+name+"/"+tt.result, "text\n")
		}
		if ran := n.script("ls mnt/ran"); ran != "" || !strings.Contains(dead, tt.dead) {
			t.Fatalf("%s%s has run %q:\n%s\n%s", tt.command, tt.script, ran, dead, n.ok("function", "logs", name))
		}
	}
}

func TestNothingIsLostUnnoticed(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	for i, tt := range []struct{ script, flags, log string }{
		{script: `mv "$1" /tmp/park$(echo ed)`, log: `has moved "/l0/a" to "/tmp/parked"`},
		{script: `mv "$1" ~`, flags: "--home temporary", log: `has moved "/l1/a" to "/tmp/a"`},
		{script: `mv "$1" "$2"; exit 1`, log: "taken back with all its changes; to move such files away"},
		{script: `cat ../etc/passwd; rm "$1"`, flags: "--home temporary", log: `it uses "../etc", above the folder`},
		{script: `setsid tail -f /dev/null &>/dev/null & until grep -qx tail /proc/$!/comm; do :; done`, log: `"tail" still ran, which was killed`},
	} {
		name := fmt.Sprint("l", i)
		saveFiles(t, n.dir, map[string]string{name + "/home/job/run.sh": tt.script + "\n"})
		n.inTerminal(name, `mkdir ../etc; export HOME=$PWD; wakefs function new $f --in /$f `+tt.flags+` -- bash run.sh {file} {out}
			cp -r $f $top/mnt/triggers/; wakefs function wait`)
		n.write(name+"/a", "the original\n")

		n.eventually(tt.log, func() error {
			if log := n.ok("function", "logs", name); !strings.Contains(log, tt.log) {
				return errors.New(log)
			}
			return nil
		})
		n.prints("cat "+name+"/a", "the original\n")
		n.ok("function", "remove", name, "--yes")
	}
}

// Each file is a line for the script, which exits with 0 whatever becomes of that.
func TestRefusalsFailTheCall(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	for _, name := range []string{"ref/table", "rates/eur", "shop/in-old/a"} {
		n.write(name, "x")
	}
	n.inTerminal("f", `echo 'eval "$(<"$1")"; true' >run.sh
		wakefs function new f --in /shop/in --out /shop/out --read /ref -- bash run.sh {file} /usr/bin/env
		wakefs function install ./f --yes`)

	failures := map[string]string{
		`mkdir /shop/done`:          `it writes "/shop/done"`,
		`echo >>/ref/table`:         `it writes "/ref/table"`,
		`mv "$1" /ref/moved`:        `it writes "/ref/moved"`,
		`cat /rates/eur`:            "with --read /rates",
		`cat /shop/in-old/a`:        "with --read /shop/in-old",
		`ls /shop`:                  `it lists "/shop"`,
		`ln -s "$1" /shop/out/last`: `it makes the symbolic link "/shop/out/last"`,
	}
	for i, line := range slices.Sorted(maps.Keys(failures)) {
		n.write(fmt.Sprint("shop/in/", i), line)
	}
	n.write("shop/in/harmless", `mkdir /ref/__pycache__; cat /none; ls /; ln -s "$1" /shop/out/a || echo done >/shop/out/a`)
	n.awaitFunctions(true)

	n.prints("cat shop/out/a", "done\n")
	n.exits(exitOK, "dead", slices.Collect(maps.Values(failures))...)
	if log := n.ok("function", "logs", "f"); strings.Contains(log, "may not read") {
		t.Errorf("the log denies a file of the machine:\n%s", log)
	}
}

func TestTrialNamesWhatItMissesAtHome(t *testing.T) {
	n := startNode(t)
	out := n.inTerminal("f", `mkdir -p ~/.cache; echo x >~/.cache/seen; echo 't=.ca; cat ~/${t}che/seen $1; true' >run.sh
		wakefs function new f -- bash run.sh {file}; wakefs function test f --file run.sh; stat -c %a f/f.terminal`)
	if !strings.Contains(out, `looked for "~/.cache/seen", which your home folder has`) || !strings.HasSuffix(strings.TrimSpace(out), "600") {
		t.Error(out)
	}
}

func TestFlagsOfAHotFolder(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo '! grep -q unfit "$1" || cat ${x:-le}ft; grep -q bad "$1" || cp "$1" "$2"' >run.sh; echo x >left
		wakefs function new f --in /in --out /out --done /in/done --failed /in/failed --expect {name} -- bash run.sh {file} {out}
		sed -i 's|^//wake:failures|&\n//wake:attempts 1|' f/f.go; wakefs function install ./f --yes`)
	n.write("in/a", "good")
	n.write("in/b", "bad")
	n.write("in/c", "unfit")

	n.soonPrints("find in out -type f | sort", "in/c\nin/done/a\nin/failed/b\nin/failed/b.error.txt\nout/a\n")
	n.shows("function dead", "/in/c", "--with left")
}

func TestFailedFolderKeepsASubfolderPrivate(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo 'grep -q good "$1" || test -e "$2/pardon"' >run.sh
		wakefs function new f --in /in --out /out --flat --filter --failed /failed -- bash run.sh {file} {out}
		sed -i 's|^//wake:failures|&\n//wake:attempts 1|' f/f.go; wakefs function install ./f --yes`)
	n.must(os.MkdirAll(n.path("in/ada"), 0o700))
	n.write("in/ada/order", "bad")

	n.exits(exitAttention, "wait --file /in/ada/order", "f  rejected", "/failed/ada/order")
	n.soonPrints("stat -c %a failed/ada; ls failed/ada", "700\norder\norder.error.txt\n")

	n.write("out/pardon", "")
	n.exits(exitOK, "run f --state rejected", "moved back")
	n.exits(exitOK, "wait --file /in/ada/order")
	n.soonPrints("find in failed -type f", "in/ada/order\n")
}
