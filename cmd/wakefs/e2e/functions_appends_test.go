package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// Calls on two nodes, and a program on the mount, append to one file. Each record must be there
// whole and once, below one header, and no call may have been repeated for it.
func TestCallsShareALog(t *testing.T) {
	at := testkit.Addr(t)
	n := startNode(t, append(allowRun(t, "bash"), "--listen", at)...)
	n.join(at, allowRun(t, "bash")...)
	n.inTerminal("f", `echo '[ -s "$2" ] || echo header >>"$2"; for part in a b c; do printf "$(<"$1")$part " >>"$2"; done; echo >>"$2"' >run.sh
		wakefs function new f --in /in --out /out --append {out}/all -- bash run.sh {file} {out}/all
		wakefs function install ./f --yes`)

	var want []string
	deliver := func(first, last int) {
		n.script("mkdir -p mnt/in; for i in $(seq %d %d); do echo $i >mnt/in/$i; done", first, last)
		for i := first; i <= last; i++ {
			want = append(want, fmt.Sprintf("%da %[1]db %[1]dc ", i))
		}
	}
	deliver(1, 8)
	n.ok("function", "wait")
	conflicts := func() int { return strings.Count(n.ok("function", "logs", "f", "--json", "-n", "1000"), `"conflicts"`) }
	before := conflicts()

	deliver(9, 60)
	n.script("for i in $(seq 20); do echo mount $i >>mnt/out/all; done")
	for i := range 20 {
		want = append(want, fmt.Sprint("mount ", i+1))
	}
	n.ok("function", "wait")

	n.script("head -n 1 mnt/out/all | grep -qx header && diff <(tail -n +2 mnt/out/all | sort) <(printf '%%s\\n' '%s' | sort)",
		strings.Join(want, "' '"))
	if now := conflicts(); now != before {
		t.Errorf("%d calls have conflicted", now-before)
	}
}

// A call that reads a declared file takes turns, as without the declaration.
func TestCallsThatReadTheirLog(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo 0 >seen.log; echo 'exec 3>>seen.log; wc -l <seen.log >&3' >run.sh
		wakefs function new f --in /in --append seen.log -- bash run.sh {file}; wakefs function install ./f --yes`)
	n.script("mkdir mnt/in; touch mnt/in/{1..20}")
	n.ok("function", "wait")
	n.script("seq 0 20 | diff - mnt/state/f/seen.log")
}

func TestWarmPython(t *testing.T) {
	n := startNode(t, allowRun(t, "python3")...)
	out := n.inTerminal("f", `printf '%s\n' 'import json, os, sys' 'print(json.load(open(sys.argv[1])), os.getppid() > 1)' >a.py
		wakefs function new f --warm -- wc {file} 2>&1 || true
		wakefs function new f --in /in --out /out --stdout {name} --warm --failed /bad -- python3 a.py {file}
		sed -i 's|^//wake:failures|&\n//wake:attempts 1|' f/f.go; wakefs function install ./f --yes`)
	if !strings.Contains(out, "--warm needs a script in Python") {
		t.Error(out)
	}

	n.script("mkdir mnt/in; cd mnt/in; echo 1 >a; echo { >b; echo 3 >c; echo 4 >d")
	n.soonPrints("cat out/*; ls bad", "1 True\n3 True\n4 True\nb\nb.error.txt\n")
}

// The library is a stand-in that remembers which process has imported it.
func TestLargeLibraryMakesAScriptWarm(t *testing.T) {
	packages, err := os.MkdirTemp("/var/tmp", "wakefs-test-") // a path below /tmp keeps no sandbox
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(packages) })

	n := startNode(t, allowRun(t, "python3")...)
	n.inTerminal("f", `chmod 755 `+packages+`; export PYTHONPATH=`+packages+`/site-packages; mkdir $PYTHONPATH
		echo 'import os; PID = os.getpid()' >$PYTHONPATH/numpy.py
		echo 'import threading, time; threading.Thread(target=time.sleep, args=[999], daemon=True).start()' >$PYTHONPATH/scipy.py
		printf '%s\n' 'import os, numpy' 'print(numpy.PID != os.getpid())' >a.py; echo 'import scipy' >b.py
		new() { wakefs function new $1 --in /in --out /out --stdout $1.{name} "${@:2}" {file}; wakefs function install ./$1 --allow --yes; }
		new warm -- python3 a.py; new cold --no-warm -- python3 a.py; new threads -- python3 b.py`)

	n.write("in/a", "text")
	n.ok("function", "wait")
	n.prints("cat out/warm.a out/cold.a", "True\nFalse\n")
	status := n.ok("status")
	if strings.Count(status, "is not warm") != 1 || !strings.Contains(status, "function threads is not warm, because its imports") {
		t.Error(status)
	}
}
