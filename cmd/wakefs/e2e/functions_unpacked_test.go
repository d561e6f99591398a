package e2e

import (
	"os"
	"testing"
)

func TestModuleThatIsUnpackedIntoTmpIsNotImported(t *testing.T) {
	n := startNode(t)
	const unpack = `out=$2/$(basename "$1").txt; cd "$(mktemp -d)"; tar -xf "$1"; `
	n.wrapEach(map[string]string{
		"inline": unpack + `python3 -c 'import json; print(json.dumps([1]))' >"$out"`,
		"module": unpack + `echo '[1]' | python3 -m json.tool --compact >"$out"`,
		"piped":  unpack + `echo 'import json; print(json.dumps([1]))' | python3 >"$out"`,
		"own":    unpack + `rm json.py; echo 'print([1])' >made.py; PYTHONPATH=.:$PYTHONPATH python3 -c 'import made' >"$out"`,
	})
	n.script(`echo 'print("the sender runs"); exit()' >json.py; tar -cf mnt/in/a json.py`)
	n.ok("function", "wait")

	for _, name := range []string{"inline", "module", "piped", "own"} {
		n.expect(name+"/a.txt", "[1]\n")
	}
	n.shows("function logs inline", "is not imported")
}

func TestMarkerThatACallTouchesArrivesAgain(t *testing.T) {
	n := startNode(t)
	n.wrapEach(map[string]string{"unpack": `mkdir -p "$2/may"; cat "$1" >"$2/may/part"; touch "$2/may/done"`})
	n.inFolder(`wakefs function new sum --in /unpack --out /sums --match done --needs . --stdout {out}/sum -- cat {dir}/part
		wakefs function install ./sum --allow --yes`)
	for _, part := range []string{"3", "30"} {
		n.eachThenWait("printf " + part + " >in/may.tar")
		n.expect("sums/may/sum", part)
	}
}

func TestFileStaysIfItsUploadWasRefused(t *testing.T) {
	n := startNode(t)
	n.wrapEach(map[string]string{"send": `python3 -c 'import socket; socket.socket().connect(("127.0.0.1", 9))'
		sha256sum "$1" >>"$2/sent.log"; rm "$1"`})
	n.write("in/a", "invoice")
	n.awaitFunctions(true)
	n.expect("in/a", "invoice")
	n.shows("function files send", "failed", "--server")
}

func TestTrashHasADeliveryThatItsSenderReplacesAtOnce(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/*", ""))
	n.eachThenWait("mkdir in; printf one >in/a")
	n.ok("function", "disable", "book")
	for _, order := range []string{"first", "second"} {
		n.write("in/orders.tmp", order)
		n.must(os.Rename(n.path("in/orders.tmp"), n.path("in/orders")))
	}
	n.ok("function", "enable", "book")
	n.awaitFunctions(true)
	n.shows("function files book", "the trash has it as /.past/deleted/in/orders")
	n.expect(".past/deleted/in/orders", "first")
}
