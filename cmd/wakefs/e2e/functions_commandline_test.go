package e2e

import (
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// pairScript makes a folder for each pair, and adds to a table of all.
const pairScript = `#!/bin/bash
set -e
mkdir "$3"
cat "$1" "$2" >"$3/both"
echo "$LABEL $TOKEN $(cat "$1")" >>"$4"
wc -c <"$2"
`

// A command line must leave the files that it leaves on a local disk.
func TestCommandLine(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	saveFiles(t, n.dir, map[string]string{"pair.sh": pairScript})
	t.Log(n.shell()(`chmod 700 pair.sh && echo open-sesame | wakefs secret add TOKEN &&
		wakefs function new pair -- cat {file} &&
		wakefs function new pair --in /in --out /out --match '*_R1.fq' --needs {stem}_R2.fq --stdout {stem}.n \
			--env LABEL=x --secret TOKEN --budget memory=512MiB,cpu=1m -- \
			./pair.sh {file} {dir}/{stem}_R2.fq {out}/{stem} /out/all.txt &&
		cp -r pair mnt/triggers/ && wakefs function wait`))

	for i, stem := range []string{"a", "sub/a", "-rf {out}; $(x)", "a"} {
		n.script(`stem='%s'
			for root in twin mnt; do
				mkdir -p $root/in/sub && echo %d >"$root/in/${stem}_R1.fq"
				echo "$stem" >"$root/in/${stem}_R2.fq"
			done
			mkdir -p twin/out/sub && rm -rf "twin/out/$stem"
			LABEL=x TOKEN=open-sesame ./pair.sh "twin/in/${stem}"_R{1,2}.fq "twin/out/$stem" twin/out/all.txt >"twin/out/$stem.n"`, stem, i)
		n.awaitFunctions(i == 3)
	}
	n.shows("function dead", `does not replace the earlier result "/out/a"`)
	n.script("grep -x 0 mnt/out/a/both && rm -r mnt/out/a")
	n.ok("function", "retry", "pair")
	n.ok("function", "wait")
	n.script("diff -r twin/out mnt/out")

	t.Log(n.shell()(`wakefs function install ./pair --name installed --yes &&
		wakefs function new applied -- ./pair.sh {file} && wakefs function apply applied --yes`))
	n.prints("cd triggers && stat -c %a pair/pair.sh pair/pair.go installed/pair.sh applied/pair.sh", "700\n600\n600\n600\n")
	if os.Geteuid() == 0 {
		n.script(`chmod 755 . && ! setpriv --reuid 2001 --regid 2001 --clear-groups grep -rsq both pair mnt/triggers`)
	}
}

// What a script closes must stay closed, also when it overwrites that. A result that was closed
// only for its source opens again.
func TestCommandKeepsItsResultsPrivate(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	saveFiles(t, n.dir, map[string]string{"keys.sh": `set -e; cd "$1"
		echo key >plain
		echo key >private; chmod 600 private
		echo key >team; chmod 640 team
		(umask 077; echo key >masked)
		mkdir -p -m 700 folder; echo key >folder/key
		mkdir -p -m 711 unlisted
		file=$(mktemp); echo key >"$file"; chmod 644 "$file"; mv "$file" opened
	`})
	t.Log(n.shell()(`wakefs function new keys --in /in --out /out -- bash keys.sh {out} {file} &&
		wakefs function install ./keys --yes && mkdir -p mnt/in twin`))

	for _, mode := range []string{"644", "644", "600", "644"} {
		n.script(`umask 022; bash keys.sh twin; echo $RANDOM >mnt/next; chmod %s mnt/next; mv mnt/next mnt/in/a`, mode)
		n.ok("function", "wait")

		if mode == "600" {
			n.prints("cd out && stat -c %a plain team opened", "600\n600\n600\n")
			continue
		}
		n.script(`diff <(cd twin; stat -c '%%n %%a' *) <(cd mnt/out; stat -c '%%n %%a' *)`)
	}
}

func TestCommandWithFurtherFolders(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.write("ref/head", "head\n")
	t.Log(n.shell()(`echo 'cat /ref/head "$1" >/deep/archive/joined' >join.sh &&
		wakefs function new join --in mnt/in --read $PWD/mnt/ref --write /deep/archive -- bash join.sh {file} &&
		cp -r join mnt/triggers/ && wakefs function wait`))

	n.write("in/a", "body\n")
	n.ok("function", "wait")
	n.prints("cat deep/archive/joined", "head\nbody\n")
}

// Two functions have a venv each, and only one of two nodes may use them.
func TestCommandsInTheirOwnEnvironments(t *testing.T) {
	at := testkit.Addr(t)
	n := startNode(t, append(allowRun(t, "python3"), "--listen", at)...)
	other := n.join(at)
	t.Log(n.shell()(`set -e; for v in a b; do (
		mkdir $v && cd $v && /usr/bin/python3 -m venv --without-pip .venv && . .venv/bin/activate
		echo "NAME = '$v'" >$(echo .venv/lib/python3*/site-packages)/which.py
		printf '\377' >model.bin
		echo 'import glob, which; print(which.NAME, [open(m, "rb").read() for m in glob.glob("*.bin")])' >s.py
		wakefs function new $v --stdout {name}.$v -- python3 s.py {file}
		cp -r $v ../mnt/triggers/
	) done; wakefs function wait`))

	n.write("inbox/x", "")
	n.exits(exitOK, "list", "a/.venv", "b/.venv")
	other.ok("function", "allow", "a", "--yes")
	other.ok("function", "allow", "b", "--yes")
	n.soonPrints("cat outbox/x.a outbox/x.b", "a [b'\\xff']\nb [b'\\xff']\n")
}
