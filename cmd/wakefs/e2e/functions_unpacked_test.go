package e2e

import "testing"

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
