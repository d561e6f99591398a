package main

import "fmt"

// A jobRow is one job of the step main-job. Its parts are text for bash.
type jobRow struct {
	name  string
	goal  goal   // for one node, beside the loop
	needs string // fails if the machine lacks something; may be empty

	// inputs makes the files in the current directory. $(n 300) is 300 at the full size, and
	// `texts COUNT` makes small text files.
	inputs string
	// script runs as SCRIPT FILE RESULTS, in the loop and as a function.
	script string
	// inPython says that script is no text for bash.
	inPython bool
	flags    string // for `function new`
	// goBody, if set, is the function in place of the script.
	goBody string
	// digest prints what must be equal in two directories of results. The default is every file.
	digest string
}

// jobHelpers precedes a row's inputs. $DIVISOR shrinks them.
const jobHelpers = `
n() { echo $((($1 + DIVISOR - 1) / DIVISOR)); }
texts() {
	awk -v n="$1" 'BEGIN { for (i = 0; i < n; i++) {
		f = sprintf("f%05d", i); for (j = 0; j < 40; j++) print "line", j, "of the file", i > f; close(f) } }'
}
`

const (
	upperScript = `tr a-z A-Z < "$1" > "$2/${1##*/}"`
	allFiles    = `find . -type f -print0 | sort -z | xargs -0r sha256sum`

	hasNumpy   = `/usr/bin/python3 -c 'import numpy'`
	meanScript = `import os, sys, numpy
with open(sys.argv[2] + "/" + os.path.basename(sys.argv[1]), "w") as result:
    print(numpy.fromfile(sys.argv[1], numpy.uint8).mean(), file=result)`
)

// numbers returns the inputs of meanScript.
func numbers(files int) string {
	return fmt.Sprintf(`for i in $(seq $(n %d)); do seq $i 60000 > f$i; done`, files)
}

var (
	aheadOfLoop = goal{ratioAtLeast, 1}
	nearLoop    = goal{ratioAtLeast, 1 / 1.3}
)

func jobRowNames() (names []string) {
	for _, row := range jobRows {
		names = append(names, row.name)
	}
	return names
}

var jobRows = []jobRow{{
	name: "a Go script on 2,000 files", goal: goal{ratioAtLeast, 1 / 0.8},
	inputs: `texts $(n 2000)`,
	script: upperScript,
	goBody: `data, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	return c.WriteFileFrom(Out+"/"+e.Name, bytes.ToUpper(data), e.Path)`,
}, {
	name: "Python with numpy, 20 files", goal: goal{ratioAtLeast, 2},
	needs: hasNumpy, inputs: numbers(20), script: meanScript, inPython: true,
}, {
	name: "Python with numpy, 100 files", goal: goal{ratioAtLeast, 4},
	needs: hasNumpy, inputs: numbers(100), script: meanScript, inPython: true,
}, {
	name: "Python with --no-warm, 20 files", goal: nearLoop,
	needs: hasNumpy, inputs: numbers(20), script: meanScript, inPython: true, flags: "--no-warm",
}, {
	name: "gzip and sha256, 300 MB", goal: goal{ratioAtLeast, 1 / 1.15},
	inputs: `line=$(printf 'a line of a log that says much the same as the one before it; %.0s' 1 2 3)
		for i in 1 2 3; do head -c $(n 100)MB < <(seq -f "%.0f $line" ${i}000000 9999999) > f$i; done`,
	script: `gzip -1 < "$1" > "$2/${1##*/}.gz"; sha256sum < "$1" > "$2/${1##*/}.sum"`,
	digest: `for f in *.gz; do gunzip < $f | sha256sum; done; cat *.sum`,
}, {
	name: "a script that fills SQLite", goal: aheadOfLoop,
	needs: `command -v sqlite3`,
	inputs: `for f in f1 f2; do {
			echo 'create table t(a, b); create index i on t(b);'
			seq -f 'insert into t values(%g, randomblob(100));' $(n 500)
			echo "insert into t select value, randomblob(100) from generate_series(1, $(n 40000));"
		} > $f; done`,
	script: `sqlite3 -bail "$2/${1##*/}" < "$1"`,
	digest: `for f in f*; do sqlite3 -readonly $f 'pragma quick_check; select count(*), sum(a) from t'; done`,
}, {
	name: "a script that waits, 12 files", goal: aheadOfLoop,
	inputs: `texts $(n 12)`,
	script: `sleep 0.5; ` + upperScript,
}, {
	name: "a trivial shell script, 300 files", goal: goal{ratioAtLeast, 1.0 / 3},
	inputs: `texts $(n 300)`,
	script: upperScript,
}, {
	name: "300 calls that append to one file", goal: goal{ratioAtLeast, 1 / 3.5},
	flags:  "--append {out}/index.csv",
	inputs: `texts $(n 300)`,
	script: `echo "${1##*/},$(wc -l < "$1")" >> "$2/index.csv"`,
	digest: `sort index.csv`,
}, {
	name:   "5,000 times echo >>",
	inputs: `n 5000 > f`,
	script: `for i in $(seq "$(cat "$1")"); do echo "line $i" >> "$2/${1##*/}"; done`,
}, {
	name: "unpacking 2,000 files", goal: goal{ratioAtLeast, 1.0 / 6},
	inputs: `for d in $(seq 20); do (mkdir -p tree/$d; cd tree/$d; texts $(n 100)); done
		tar -C tree -cf f .; rm -r tree`,
	script: `mkdir "$2/${1##*/}"; tar -C "$2/${1##*/}" -xf "$1"`,
}}
