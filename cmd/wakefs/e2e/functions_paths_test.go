package e2e

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// The script files its result by taking its own spelling of the folder off its argument.
func TestPathsKeepTheirSpelling(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	for name, folder := range map[string]string{
		"mount": "$top/mnt/$f", "link": "$HOME/job/files", "relative": "files", "current": ".",
	} {
		n.inTerminal(name, `mkdir -p $top/mnt/$f/{in/may,out}; ln -s $top/mnt/$f files; [ $f != current ] || cd files
			echo 'to=DIR/out${1#DIR/in}; mkdir -p ${to%/*}; cp $1 $to' | sed 's|DIR|`+folder+`|g' | sed "s|.top|$top|g; s|\$f|$f|g" >file.sh
			wakefs function new $f-hook.sh --in `+folder+`/in --out `+folder+`/out -- bash file.sh {file}
			cp -r $f-hook $top/mnt/triggers/; wakefs function wait
			echo text >$top/mnt/$f/in/may/a; wakefs function wait; cmp $top/mnt/$f/{in,out}/may/a`)
	}
}

func TestCallThatLosesItsFileOrMakesNothingFails(t *testing.T) {
	var uploads sync.Map // a call that meets a conflict sends its file again
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		uploads.Store(r.URL.String()+" "+string(body), true)
	}))
	defer server.Close()

	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo 'grep -q keep "$1" || rm "$1"' >drop.sh
		echo 'test -e "$2/a.txt" || ! grep -q keep "$1" || cp "$1" "$2/a.txt"' >copy.sh
		echo 'curl -sS --noproxy "*" -T "$1" "$2"; rm "$1"' >send.sh
		new() { wakefs function new $1 --in /$1 --out /out/$1 "${@:2}"; cp -r $1 $top/mnt/triggers/; }
		new drop -- bash drop.sh {file}
		new filter --filter -- bash drop.sh {file}
		new copy --done /done -- bash copy.sh {file} {out}
		new again -- bash copy.sh {file} {out}
		new send --server `+server.Listener.Addr().String()+` -- bash send.sh {file} `+server.URL+`/{name}
		wakefs function allow send --yes; wakefs function wait`)

	for _, file := range []string{"drop/a", "filter/a", "copy/a", "send/a", "send/b?admin=1"} {
		n.write(file, "spam")
	}
	n.write("again/a", "keep")
	n.awaitFunctions(true)
	n.ok("function", "run", "again", "--over", "/again/*")
	n.ok("function", "wait", "again")

	n.prints("find again copy drop filter send out -type f | sort", "again/a\ncopy/a\ndrop/a\nout/again/a.txt\nsend/b?admin=1\n")
	if got := fmt.Sprint(maps.Collect(uploads.Range)); got != "map[/a spam:true]" {
		t.Errorf("the server has got %s", got)
	}
	n.exits(exitOK, "logs drop", "saves nothing of it", "--filter")
	n.exits(exitOK, "logs copy", "has written nothing", "--filter")
	n.exits(exitOK, "logs send", "could mean something")
	n.ok("function", "files", "again", "--check")
}

func TestProgramAndHomeBelowOneFolderOfTmp(t *testing.T) {
	n := startNode(t)
	if !strings.HasPrefix(n.dir, "/tmp/") {
		t.Skip("needs a TMPDIR below /tmp")
	}

	n.inTerminal("f", `mkdir ../../job; cd ../../job; cp /bin/cat convert
		wakefs function new f --in /in --out /out --stdout {name} -- ./convert {file}; wakefs function install ./f --allow --yes`)
	n.write("in/a", "text")
	n.ok("function", "wait")
	n.prints("cat out/a", "text")
}

// The script computes the program's name, so the function does not declare the folder that has it.
func TestCallWaitsForAProgramOfItsScript(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `mkdir ~/bin; cp /bin/cat ~/bin/only-here; echo '$(echo only)-here "$1" | sort' >run.sh
		PATH=~/bin:$PATH wakefs function new f --in /in --failed /failed -- bash run.sh {file}
		cp -r f $top/mnt/triggers/; wakefs function wait`)

	n.write("in/a", "text")
	n.eventually("the call waits", func() error {
		if log := n.ok("function", "logs", "f"); !strings.Contains(log, "again in 1m0s: run bash: it could not start only-here") {
			return errors.New(log)
		}
		return nil
	})
	n.prints("cat in/a", "text")
}

// The kernel says what a script's chmod, chgrp and chown have given to whom.
func TestScriptSetsTheAccessOfItsResult(t *testing.T) {
	testkit.NeedRoot(t) // to act as other users
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo 'r=$2/${1##*/}; cat $1 >$r; chown daemon:4321 $r; chmod 775 $r' >run.sh
		wakefs function new f --in /in --out /out -- bash run.sh {file} {out}
		cp -r f $top/mnt/triggers/; wakefs function wait; chmod 755 $top; cd $top/mnt; mkdir in new
		for spec in 644:4321 640:4321 640:1234; do echo x >new/$spec; chmod ${spec%:*} new/$spec; chgrp ${spec#*:} new/$spec; done
		mv new/* in; wakefs function wait`)

	n.prints("cd out; stat -c '%n %a %U %g' *", "640:1234 770 root 1234\n640:4321 770 root 4321\n644:4321 775 daemon 4321\n")
	n.prints("cd out; setpriv --reuid 2002 --regid 4321 --clear-groups grep -ls x * || true", "640:4321\n644:4321\n")
	if log := n.ok("function", "logs", "f"); strings.Count(log, "was not applied") != 2 {
		t.Errorf("the log:\n%s", log)
	}
}

func TestScriptClosesTheFileThatItMoves(t *testing.T) {
	testkit.NeedRoot(t) // to give files away
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo 'r=$2/${1##*/}; mv $1 $r; chgrp 4321 $r; chmod 640 $r' >run.sh
		wakefs function new f --in /in --out /out -- bash run.sh {file} {out}
		cp -r f $top/mnt/triggers/; wakefs function wait; cd $top/mnt; mkdir in new
		for mode in 644 660; do echo x >new/$mode; chmod $mode new/$mode; done
		mv new/* in; wakefs function wait`)

	n.prints("cd out; stat -c '%n %a %g' *", "644 640 4321\n660 640 0\n")
}

func TestDeploymentFollowsAChangedLink(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `mkdir -p $top/mnt/{in,out/{old,new,more}} later; ln -s $top/mnt/out/old current
		echo 'cp $1 current/; cp $1 later/' >run.sh
		wakefs function new f --in /in --out /out -- bash run.sh {file}
		wakefs function install ./f --yes
		ln -sfn $top/mnt/out/new current; rmdir later; ln -s $top/mnt/out/more later
		wakefs function install ./f --yes
		echo x >$top/mnt/in/a; wakefs function wait`)

	n.prints("find out -type f | sort", "out/more/a\nout/new/a\n")
}

func TestScriptThatTakesOneFileAtEachRun(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `echo 'for x in /in/*; do mv $x /out; break; done' >run.sh
		wakefs function new f --in /in --out /out --concurrency 1 -- bash run.sh
		mkdir $top/mnt/in; echo x >$top/mnt/in/a; cp -r f $top/mnt/triggers/; wakefs function wait`)
	n.write("in/b", "x")
	n.soonPrints("find in out -type f | sort", "out/a\nout/b\n")
}

func TestLogNamesTheFileThatAScriptHasMovedHome(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	n.inTerminal("f", `mkdir ~/Archive; echo 'mv "$1" ~/Archive/' >run.sh
		wakefs function new f --in /in --filter -- bash run.sh {file}
		cp -r f $top/mnt/triggers/; wakefs function wait; mkdir -p $top/mnt/in; echo x >$top/mnt/in/a; wakefs function wait`)

	n.exits(exitOK, "logs f", `"/state/f/.home/Archive/a"`, "--done FOLDER")
	n.prints("cat state/f/.home/Archive/a", "x\n")
}
