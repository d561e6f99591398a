package fs_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"strings"
	"testing"
)

const module = "github.com/wakefs/wakefs"

// parts lists, for each folder at the top, the other folders that its packages may import.
var parts = map[string]string{
	"fs":       "",
	"chunks":   "fs",
	"meta":     "fs chunks",
	"mount":    "fs",
	"triggers": "fs",
	"cmd":      "fs chunks meta mount triggers",
	"bench":    "fs chunks mount",
}

// exceptions are the imports against that direction, by the importing package and those below it.
var exceptions = map[string]string{
	// Pure arithmetic: a client codes and places its stripes, and the scheduler weighs nodes.
	"fs/client":                        "chunks/ec chunks/conscience chunks/protection",
	"triggers/dispatch/internal/sched": "chunks/conscience",
	// Only tests import this fixture, which has the metadata and a disk in memory.
	"triggers/internal/testcluster": "chunks meta",
	// Attach may mount, and the admin API carries the records of users and keys.
	"fs/node": "mount mount/frontend mount/account mount/s3/accesskey",
}

// allowed lists the packages of this module that each package may import. "./x" is a sibling of the
// package, and "x/..." is x with all below it. A package without a rule inherits that of the
// nearest directory above it. docs/DESIGN.md gives the reasons.
var allowed = map[string]string{
	"fs":                             "",
	"fs/accept":                      "",
	"fs/acl":                         "fs",
	"fs/bytesize":                    "",
	"fs/client":                      "fs fs/acl fs/disk fs/kept fs/stall fs/client/internal/...",
	"fs/client/internal/flow":        "fs",
	"fs/client/internal/janitor":     "fs chunks/ec chunks/protection ./stripe",
	"fs/client/internal/metacache":   "fs ./session",
	"fs/client/internal/readcache":   "fs",
	"fs/client/internal/session":     "fs fs/internal/replay fs/kept",
	"fs/client/internal/stripe":      "fs fs/stall chunks/ec chunks/conscience chunks/protection",
	"fs/client/internal/stripecache": "fs fs/disk",
	"fs/client/internal/writelog":    "fs fs/kept ./session",
	"fs/conformance":                 "fs fs/disk fs/testkit",
	"fs/disk":                        "fs fs/disk/...",
	"fs/funcapi":                     "fs fs/funcapi/chain",
	"fs/funcapi/chain":               "fs",
	"fs/funcapi/wait":                "fs",
	"fs/glob":                        "",
	"fs/internal/grant":              "fs",
	"fs/internal/replay":             "fs",
	"fs/kept":                        "fs",
	"fs/lifecycle":                   "fs fs/client",
	"fs/node":                        "fs fs/client fs/disk fs/glob fs/lifecycle fs/nodefile fs/sysmem fs/trust fs/wire mount mount/frontend",
	"fs/node/admin":                  "fs fs/bytesize fs/funcapi fs/funcapi/wait fs/trust fs/wire mount/account mount/s3/accesskey",
	"fs/node/example":                "fs fs/client fs/node ./admin",
	"fs/nodefile":                    "fs fs/disk",
	"fs/stall":                       "",
	"fs/sysmem":                      "",
	"fs/testkit":                     "",
	"fs/trust":                       "fs fs/disk fs/wire",
	"fs/wire":                        "fs fs/accept fs/internal/grant fs/internal/replay",

	"chunks":            "fs fs/disk/... chunks/...",
	"chunks/conscience": "fs",
	"chunks/ec":         "fs",
	"chunks/protection": "fs chunks/conscience",
	"chunks/segment":    "fs fs/disk/...",

	"meta":                     "fs fs/acl fs/disk/... meta/... chunks/conscience chunks/protection",
	"meta/internal/archive":    "fs fs/disk/... meta/internal/kv meta/internal/state ./datadir ./raftsnap",
	"meta/internal/confine":    "fs meta/internal/kv meta/internal/state",
	"meta/internal/datadir":    "fs fs/disk/...",
	"meta/internal/feed":       "fs",
	"meta/internal/gc":         "fs meta/internal/kv meta/internal/state",
	"meta/internal/history":    "fs meta/internal/kv meta/internal/state",
	"meta/internal/idalloc":    "fs",
	"meta/internal/inline":     "fs meta/internal/kv meta/internal/state",
	"meta/internal/kv":         "fs fs/disk/...",
	"meta/internal/leases":     "fs",
	"meta/internal/locks":      "fs",
	"meta/internal/membership": "",
	"meta/internal/pending":    "fs meta/internal/kv meta/internal/state",
	"meta/internal/placement":  "fs meta/internal/kv meta/internal/state chunks/conscience chunks/protection",
	"meta/internal/raftgate":   "",
	"meta/internal/raftlog": `
		fs fs/disk meta/internal/wal ./datadir ./membership ./raftgate ./raftsnap chunks/conscience`,
	"meta/internal/raftsnap":   "fs fs/disk",
	"meta/internal/state":      "fs fs/acl fs/glob meta/internal/kv",
	"meta/internal/statestore": "fs fs/disk meta/internal/kv meta/internal/state ./archive ./datadir",
	"meta/internal/txmemory":   "fs",
	"meta/internal/undo":       "fs meta/internal/kv meta/internal/state",
	"meta/internal/wal":        "fs fs/disk",
	"meta/testcluster":         "fs fs/client fs/testkit chunks meta",

	"mount":                      "fs fs/acl fs/client fs/kept mount/device mount/keeper mount/internal/kcache mount/internal/smbd",
	"mount/account":              "fs mount/hold mount/internal/sealed mount/s3/accesskey",
	"mount/device":               "fs fs/kept mount/keeper",
	"mount/frontend":             "fs fs/client fs/sysmem mount",
	"mount/hold":                 "fs mount/internal/sealed",
	"mount/httpd":                "",
	"mount/internal/kcache":      "fs fs/kept",
	"mount/internal/sealed":      "fs",
	"mount/internal/smbd":        "fs",
	"mount/keeper":               "fs",
	"mount/posixtest":            "fs/testkit",
	"mount/s3":                   "fs fs/client mount/hold mount/httpd mount/s3/...",
	"mount/s3/accesskey":         "fs mount/hold mount/internal/sealed",
	"mount/s3/bucket":            "fs mount/s3/internal/sign",
	"mount/s3/internal/checksum": "fs ./fault",
	"mount/s3/internal/fault":    "fs fs/client",
	"mount/s3/internal/objects":  "fs fs/acl fs/client ./checksum ./fault",
	"mount/s3/internal/sign":     "./fault",
	"mount/s3/s3test":            "mount/s3/internal/sign",

	"triggers":                              "",
	"triggers/build":                        "fs/funcapi triggers triggers/build/buildfile triggers/script",
	"triggers/build/buildfile":              "triggers/script triggers/worker",
	"triggers/build/buildstore":             "fs fs/client triggers/script ./buildfile",
	"triggers/calllog":                      "fs fs/client fs/funcapi triggers/calllog/internal/logstore triggers/deploy/registry",
	"triggers/calllog/internal/logstore":    "",
	"triggers/command":                      "fs/sysmem triggers/internal/result triggers/script triggers/wake triggers/command/...",
	"triggers/command/image":                "",
	"triggers/command/internal/sandboxinit": "triggers/command/terminal triggers/internal/confine",
	"triggers/command/overlay":              "triggers/script triggers/command/terminal triggers/wake",
	"triggers/command/terminal":             "",
	"triggers/deploy": `
		fs fs/acl fs/client fs/funcapi triggers/build/buildfile triggers/build/buildstore triggers/calllog
		triggers/deploy/registry triggers/dispatch/admit triggers/layout triggers/run triggers/run/gate
		triggers/run/host triggers/script triggers/wake triggers/worker`,
	"triggers/deploy/registry": "fs fs/acl fs/funcapi triggers/script triggers/wake",
	"triggers/dispatch": `
		fs fs/funcapi fs/funcapi/chain fs/funcapi/wait triggers/calllog triggers/deploy/registry triggers/run
		triggers/run/gate triggers/script triggers/wake triggers/worker triggers/dispatch/...`,
	"triggers/dispatch/admit": `
		fs fs/client fs/funcapi/wait triggers/deploy/registry triggers/dispatch/internal/sched triggers/run/gate
		triggers/run/host triggers/script`,
	"triggers/dispatch/internal/feedindex": "fs",
	"triggers/dispatch/internal/retry":     "fs fs/funcapi/wait triggers/run ./sched",
	"triggers/dispatch/internal/sched":     "chunks/conscience fs fs/funcapi/wait triggers/run/gate ./feedindex",
	"triggers/dispatch/passes": `
		fs fs/funcapi triggers/deploy/registry triggers/dispatch/internal/sched triggers/run/host
		triggers/script triggers/wake`,
	"triggers/examples":          "triggers/wake triggers/wake/wakemail triggers/wake/wakerclone",
	"triggers/examples/internal": "triggers/wake",
	"triggers/hosttest":          "triggers/wake",
	"triggers/install": `
		fs fs/acl fs/client fs/funcapi triggers/command/overlay triggers/command/terminal triggers/deploy
		triggers/deploy/registry triggers/layout triggers/run/host triggers/script triggers/wake`,
	"triggers/internal/confine":      "",
	"triggers/internal/filenames":    "",
	"triggers/internal/memfs":        "fs fs/acl triggers/wake ./result",
	"triggers/internal/optimization": "",
	"triggers/internal/result":       "fs fs/acl triggers/wake",
	"triggers/internal/testcluster": `
		chunks fs fs/acl fs/client fs/funcapi fs/testkit meta triggers/calllog triggers/run triggers/run/host
		triggers/wake/...`,
	"triggers/internal/testhost":  "triggers/wake/... ./memfs ./workspace",
	"triggers/internal/wholefile": "triggers/wake",
	"triggers/internal/workspace": "triggers/wake ./memfs",
	"triggers/layout":             "triggers/script",
	"triggers/run": `
		fs fs/acl fs/client fs/funcapi fs/funcapi/chain fs/funcapi/wait triggers/build/buildstore
		triggers/calllog triggers/deploy/registry triggers/script triggers/wake triggers/worker triggers/run/...`,
	"triggers/run/egress": "fs fs/funcapi triggers/script triggers/wake",
	"triggers/run/gate":   "fs fs/funcapi/chain fs/funcapi/wait",
	"triggers/run/host": `
		fs fs/acl fs/client fs/funcapi fs/funcapi/wait fs/glob triggers/command/overlay triggers/internal/memfs
		triggers/internal/result
		triggers/internal/wholefile triggers/internal/workspace triggers/run/internal/fold
		triggers/run/internal/rebase triggers/run/internal/written triggers/script triggers/wake ./egress ./gate`,
	"triggers/run/imagekeeper": `
		fs fs/client triggers/command/image triggers/deploy/registry triggers/run triggers/script triggers/wake
		triggers/worker ./host`,
	"triggers/run/internal/fold":    "fs",
	"triggers/run/internal/rebase":  "fs fs/acl",
	"triggers/run/internal/tail":    "",
	"triggers/run/internal/written": "",
	"triggers/run/usage":            "fs triggers/script triggers/wake",
	"triggers/script": `
		fs/bytesize fs/funcapi fs/glob triggers/internal/filenames triggers/internal/optimization triggers/wake
		triggers/script/...`,
	"triggers/script/internal": "triggers/script/...",
	"triggers/wake":            "triggers/wake triggers/wake/internal/... triggers/internal/filenames",
	"triggers/wake/internal":   "",
	"triggers/wake/wakemail":   "triggers/wake",
	"triggers/wake/wakenet":    "triggers/wake",
	"triggers/wake/wakerclone": "triggers/wake triggers/internal/filenames",
	"triggers/wake/waketest":   "fs/glob triggers/internal/memfs triggers/internal/wholefile triggers/wake",
	"triggers/watch": `
		fs fs/funcapi triggers/deploy/registry triggers/dispatch/admit triggers/run/gate triggers/script`,
	"triggers/worker": `
		triggers/wake triggers/wake/wakemail triggers/wake/wakerclone triggers/script triggers/script/object
		triggers/script/calc triggers/command triggers/internal/confine triggers/command/image
		triggers/internal/workspace triggers/worker/... fs/sysmem`,
	"triggers/worker/internal": "triggers/wake/... triggers/script/... triggers/worker/...",
	"triggers/worker/start":    "triggers/wake triggers/worker/internal/...",

	"cmd/wakefs":                    "cmd/wakefs/internal/cli",
	"cmd/wakefs/dist/internal":      "",
	"cmd/wakefs/e2e/internal":       "",
	"cmd/wakefs/e2e/internal/model": "fs/node/admin fs/testkit fs/wire mount/s3/s3test",
	"cmd/wakefs/internal/cli": `
		fs fs/acl fs/bytesize fs/client fs/disk fs/funcapi fs/funcapi/wait fs/node fs/node/admin fs/trust fs/wire mount
		mount/account mount/frontend mount/keeper mount/s3/accesskey triggers/build triggers/deploy/registry
		triggers/examples triggers/install triggers/layout triggers/run triggers/script triggers/wake
		triggers/worker ./holder ./manpage ./mountpoint ./node ./source ./transfer ./trial ./wrap`,
	"cmd/wakefs/internal/console": `
		fs fs/acl fs/bytesize fs/client fs/disk fs/funcapi fs/funcapi/wait fs/node/admin fs/trust fs/wire mount/account
		mount/hold mount/httpd mount/s3 mount/s3/accesskey triggers/deploy triggers/examples triggers/install
		triggers/layout triggers/run/usage triggers/script triggers/wake cmd/wakefs/internal/console/...`,
	"cmd/wakefs/internal/console/internal/anchor":     "fs",
	"cmd/wakefs/internal/console/internal/filename":   "",
	"cmd/wakefs/internal/console/internal/listing":    "",
	"cmd/wakefs/internal/console/internal/picture":    "",
	"cmd/wakefs/internal/console/internal/preview":    "triggers/wake",
	"cmd/wakefs/internal/console/internal/publiclink": "fs fs/client mount/account ./anchor",
	"cmd/wakefs/internal/console/internal/sessions":   "fs fs/disk",
	"cmd/wakefs/internal/console/internal/trend":      "fs fs/disk fs/node/admin",
	"cmd/wakefs/internal/console/internal/uploadlink": "fs fs/client fs/node/admin mount/account mount/hold ./anchor ./userfs",
	"cmd/wakefs/internal/console/internal/userfs":     "fs fs/acl fs/client fs/glob triggers/script",
	"cmd/wakefs/internal/console/internal/wording":    "fs",
	"cmd/wakefs/internal/console/internal/zipstream":  "",
	"cmd/wakefs/internal/holder":                      "",
	"cmd/wakefs/internal/manpage":                     "",
	"cmd/wakefs/internal/mountpoint":                  "mount",

	"cmd/wakefs/internal/node": `
		chunks fs fs/accept fs/client fs/disk fs/funcapi fs/glob fs/lifecycle fs/node/admin fs/nodefile fs/stall
		fs/sysmem fs/trust fs/wire meta mount mount/account mount/frontend mount/hold mount/httpd mount/s3
		mount/s3/accesskey triggers/calllog triggers/deploy triggers/deploy/registry triggers/dispatch
		triggers/examples triggers/run triggers/run/imagekeeper triggers/run/usage triggers/script triggers/wake
		triggers/run/egress triggers/worker ./console cmd/wakefs/internal/node/...`,
	"cmd/wakefs/internal/node/internal/activity": "fs fs/funcapi fs/glob fs/node/admin",
	"cmd/wakefs/internal/node/internal/api": `
		chunks/conscience chunks/protection fs fs/acl fs/client fs/disk fs/funcapi fs/funcapi/wait fs/node/admin
		fs/stall fs/trust fs/wire meta mount/account mount/hold mount/s3 mount/s3/accesskey triggers/calllog
		triggers/deploy triggers/deploy/registry triggers/dispatch triggers/dispatch/passes triggers/install
		triggers/run triggers/script triggers/wake triggers/watch ./activity ./datadir ./diagnosis ./disks
		triggers/run/egress ./functions ./grants ./health ./metarouter ./offsite ./peers ./scrub`,
	"cmd/wakefs/internal/node/internal/backup": `
		chunks/segment fs fs/disk fs/nodefile fs/trust meta ./datadir ./disks ./fencing`,
	"cmd/wakefs/internal/node/internal/datadir": "chunks/segment fs fs/disk fs/glob fs/nodefile mount",
	"cmd/wakefs/internal/node/internal/diagnosis": `
		chunks/protection fs fs/funcapi fs/funcapi/wait fs/node/admin fs/stall`,
	"cmd/wakefs/internal/node/internal/disks": `
		chunks chunks/protection chunks/segment fs fs/client fs/disk fs/glob fs/lifecycle fs/wire triggers/run
		./datadir`,
	"cmd/wakefs/internal/node/internal/fencing": `
		fs fs/disk fs/node/admin fs/nodefile fs/trust fs/wire meta ./datadir ./peers`,
	"cmd/wakefs/internal/node/internal/functions": `
		chunks/ec fs fs/client fs/disk fs/lifecycle fs/trust fs/wire triggers/calllog triggers/deploy
		triggers/deploy/registry triggers/dispatch triggers/run triggers/run/usage triggers/wake triggers/watch
		triggers/run/egress triggers/worker ./metarouter ./peers`,
	"cmd/wakefs/internal/node/internal/grants": `
		fs fs/disk fs/node/admin triggers/install triggers/script triggers/worker`,
	"cmd/wakefs/internal/node/internal/health":     "fs fs/node/admin",
	"cmd/wakefs/internal/node/internal/metarouter": "fs fs/client fs/lifecycle fs/wire meta ./peers",
	"cmd/wakefs/internal/node/internal/metrics":    "fs/node/admin ./health",
	"cmd/wakefs/internal/node/internal/offsite": `
		chunks/protection cmd/wakefs/internal/node/internal/offsite/repo fs fs/client fs/disk fs/node/admin
		fs/nodefile fs/trust meta mount/s3/bucket ./datadir`,
	"cmd/wakefs/internal/node/internal/offsite/repo": "fs mount/s3/bucket",
	"cmd/wakefs/internal/node/internal/peers":        "fs fs/node/admin fs/trust fs/wire meta",
	"cmd/wakefs/internal/node/internal/scrub":        "fs fs/node/admin fs/wire meta ./disks ./peers",

	"cmd/wakefs/internal/source":   "fs/funcapi triggers/examples triggers/install triggers/layout triggers/script",
	"cmd/wakefs/internal/transfer": "fs fs/acl fs/client",
	"cmd/wakefs/internal/trial": `
		chunks fs fs/client fs/funcapi fs/node/admin meta triggers/build triggers/command/image triggers/deploy
		triggers/deploy/registry triggers/layout triggers/run triggers/script triggers/wake triggers/worker`,
	"cmd/wakefs/internal/wrap": `
		fs/acl triggers/command/image triggers/command/terminal triggers/layout triggers/script triggers/wake
		./mountpoint`,
	"cmd/wakefs-csi":                 "cmd/wakefs-csi/internal/driver",
	"cmd/wakefs-csi/internal/driver": "fs fs/trust fs/wire",

	"bench":                "fs/... chunks/... mount/device mount/s3/s3test bench/...",
	"bench/internal/link":  "",
	"bench/internal/small": "mount/s3/s3test",
}

// pure packages import nothing that reaches outside the process.
var pure = map[string]bool{
	"fs": true, "fs/acl": true, "fs/internal/replay": true, "meta/internal/state": true, "meta/internal/membership": true,
	"chunks/ec": true, "chunks/conscience": true, "chunks/protection": true, "triggers/dispatch/internal/sched": true,
	"triggers/dispatch/internal/retry": true,
}

// impure is what a pure package may not import.
var impure = map[string]bool{"os": true, "net": true, "syscall": true, "math/rand": true}

type pkg struct {
	ImportPath string
	Name       string
	Dir        string
	Doc        string
	Imports    []string
	GoFiles    []string
}

func packages(t *testing.T) []pkg {
	t.Helper()
	args := []string{"list", "-json=ImportPath,Name,Dir,Doc,Imports,GoFiles"}
	for part := range parts { // a user's own function in the checkout is not a package of ours
		args = append(args, module+"/"+part+"/...")
	}
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		var ee *exec.ExitError
		if errors.As(err, &ee) {
			t.Fatalf("go list: %s", ee.Stderr)
		}
		t.Fatal(err)
	}
	var all []pkg
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p pkg
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// ruleOf returns what a package may import. A package in an internal directory does not inherit the
// rule of its host, which would allow it to import the host.
func ruleOf(name string) (rule []string, ok bool) {
	for dir := name; dir != "."; dir = path.Dir(dir) {
		if r, ok := allowed[dir]; ok {
			return strings.Fields(strings.ReplaceAll(r, "./", path.Dir(dir)+"/")), true
		}
		if path.Base(dir) == "internal" {
			break
		}
	}
	return nil, false
}

func permits(rule []string, ours string) bool {
	for _, r := range rule {
		if below, all := strings.CutSuffix(r, "/..."); ours == below || all && strings.HasPrefix(ours, below+"/") {
			return true
		}
	}
	return false
}

func TestImportDirections(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		rule, ok := ruleOf(name)
		if !ok {
			t.Errorf("%s has no rule for its imports: add one", name)
		}
		for _, imp := range p.Imports {
			ours, isOurs := strings.CutPrefix(imp, module+"/")
			if isOurs && !permits(rule, ours) {
				t.Errorf("%s imports %s, which its rule %v does not allow", name, ours, rule)
			}
			if pure[name] && impure[imp] {
				t.Errorf("%s is pure, but imports %s", name, imp)
			}
			if strings.HasPrefix(imp, "github.com/traefik/yaegi") && !strings.HasPrefix(name, "triggers/worker") {
				t.Errorf("%s imports %s: only triggers/worker may", name, imp)
			}
		}
	}
}

func TestPartsImportDownwards(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		part, _, _ := strings.Cut(name, "/")
		rule := []string{part + "/..."}
		for _, below := range strings.Fields(parts[part]) {
			rule = append(rule, below+"/...")
		}
		for dir := name; dir != "."; dir = path.Dir(dir) {
			rule = append(rule, strings.Fields(exceptions[dir])...)
		}

		for _, imp := range p.Imports {
			if ours, isOurs := strings.CutPrefix(imp, module+"/"); isOurs && !permits(rule, ours) {
				t.Errorf("%s imports %s, against the direction of the parts", name, ours)
			}
		}
	}
}

// TestClientsLinkNoNode checks what users' programs get with the packages that the manual shows.
func TestClientsLinkNoNode(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"/fs/node/...").CombinedOutput()
	if err != nil {
		t.Fatalf("go list: %v: %s", err, out)
	}
	for _, heavy := range []string{"traefik/yaegi", "cockroachdb/pebble", module + "/triggers", module + "/meta"} {
		if strings.Contains(string(out), heavy) {
			t.Errorf("Attach or package admin links %s", heavy)
		}
	}
}

// TestNodeHasNoGRPC keeps the initializers of gRPC out of the start of each node and worker.
func TestNodeHasNoGRPC(t *testing.T) {
	for program, want := range map[string]bool{"wakefs": false, "wakefs-csi": true} {
		out, err := exec.Command("go", "list", "-deps", module+"/cmd/"+program).CombinedOutput()
		if err != nil {
			t.Fatalf("go list: %v: %s", err, out)
		}
		if got := strings.Contains(string(out), "google.golang.org/grpc"); got != want {
			t.Errorf("%s links gRPC: %v, want %v", program, got, want)
		}
	}
}

func TestPackageDocs(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		if len(p.GoFiles) == 0 || strings.HasPrefix(name, "triggers/examples/") {
			continue // an example's doc is its directives
		}
		if len(p.Doc) < 40 {
			t.Errorf("%s has no package comment that a newcomer could start from", name)
		}
	}
}
