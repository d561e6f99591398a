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

// allowed lists the packages of this module that each package may import. "./x" is a sibling of the
// package, and "x/..." is x with all below it. A package without a rule inherits that of the
// nearest directory above it. docs/DESIGN.md gives the reasons.
var allowed = map[string]string{
	"fs":                           "",
	"fs/acl":                       "fs",
	"fs/accept":                    "",
	"fs/internal/replay":           "fs",
	"fs/stall":                     "",
	"fs/internal/grant":            "fs",
	"fs/glob":                      "",
	"fs/kept":                      "fs",
	"fs/disk":                      "fs fs/disk/...",
	"fs/wire":                      "fs fs/accept fs/internal/grant fs/internal/replay",
	"fs/trust":                     "fs fs/disk fs/wire",
	"cmd/wakefs/internal/transfer": "fs fs/acl fs/client",
	"fs/conformance":               "fs fs/disk fs/testkit",
	"fs/testkit":                   "",
	"fs/sysmem":                    "",

	"fs/client":                      "fs fs/acl fs/disk fs/kept fs/stall fs/client/internal/...",
	"fs/client/internal/session":     "fs fs/internal/replay fs/kept",
	"fs/client/internal/writelog":    "fs fs/kept ./session",
	"fs/client/internal/metacache":   "fs ./session",
	"fs/client/internal/stripe":      "fs fs/stall chunks/ec chunks/conscience chunks/protection",
	"fs/client/internal/flow":        "fs",
	"fs/client/internal/readcache":   "fs",
	"fs/client/internal/stripecache": "fs fs/disk",
	"fs/client/internal/janitor":     "fs chunks/ec chunks/protection ./stripe",
	"meta/testcluster":               "fs fs/client fs/testkit chunks meta",

	"cmd/wakefs/internal/node":                     "fs/... meta chunks/... mount mount/httpd mount/s3/... cmd/wakefs/internal/console/... triggers/...",
	"cmd/wakefs/internal/node/internal/activity":   "fs fs/glob fs/node/admin triggers",
	"fs/lifecycle":                                 "fs fs/client",
	"cmd/wakefs/internal/node/internal/diagnosis":  "fs fs/stall chunks/protection fs/node/admin triggers",
	"cmd/wakefs/internal/node/internal/grants":     "fs fs/disk fs/node/admin triggers/install triggers/script triggers/worker",
	"cmd/wakefs/internal/node/internal/health":     "fs fs/node/admin",
	"cmd/wakefs/internal/node/internal/metrics":    "fs/node/admin ./health",
	"cmd/wakefs/internal/node/internal/datadir":    "fs fs/disk fs/glob chunks/segment mount",
	"cmd/wakefs/internal/node/internal/peers":      "fs fs/node/admin fs/trust fs/wire meta",
	"cmd/wakefs/internal/node/internal/scrub":      "fs fs/node/admin meta ./disks ./peers",
	"cmd/wakefs/internal/node/internal/metarouter": "fs fs/client fs/wire meta ./lifecycle ./peers",
	"cmd/wakefs/internal/node/internal/fencing":    "fs fs/disk fs/node/admin fs/trust fs/wire meta ./datadir ./peers",
	"cmd/wakefs/internal/node/internal/disks":      "fs fs/client fs/disk fs/glob fs/wire chunks/... triggers ./datadir ./lifecycle",
	"cmd/wakefs/internal/node/internal/backup":     "fs fs/disk fs/trust chunks/segment meta ./datadir ./disks ./fencing",
	"cmd/wakefs/internal/node/internal/functions": `fs fs/client fs/disk fs/trust fs/wire chunks/ec triggers triggers/wake
		./lifecycle ./metarouter ./peers`,
	"cmd/wakefs/internal/node/internal/api": `fs fs/acl fs/client fs/disk fs/node/admin fs/trust fs/wire chunks/conscience chunks/protection meta
		mount/s3 mount/s3/accesskey triggers triggers/install triggers/script triggers/wake ./activity ./datadir
		./diagnosis ./disks ./functions ./grants ./health ./metarouter ./offsite ./peers ./scrub mount/account
		fs/stall`,
	"cmd/wakefs/internal/node/internal/offsite": `fs fs/client fs/disk fs/node/admin fs/trust fs/wire chunks/protection meta
		mount/s3/bucket ./datadir ./offsite/repo`,
	"cmd/wakefs/internal/node/internal/offsite/repo": "fs mount/s3/bucket",

	"meta":                     "fs fs/acl fs/disk/... meta/... chunks/conscience chunks/protection",
	"meta/internal/kv":         "fs fs/disk/...",
	"meta/internal/wal":        "fs fs/disk",
	"meta/internal/state":      "fs fs/acl fs/glob meta/internal/kv",
	"meta/internal/membership": "",
	"meta/internal/raftgate":   "",
	"meta/internal/feed":       "fs",
	"meta/internal/idalloc":    "fs",
	"meta/internal/leases":     "fs",
	"meta/internal/locks":      "fs",
	"meta/internal/datadir":    "fs fs/disk/...",
	"meta/internal/raftsnap":   "fs fs/disk",
	"meta/internal/confine":    "fs meta/internal/kv meta/internal/state",
	"meta/internal/gc":         "fs meta/internal/kv meta/internal/state",
	"meta/internal/undo":       "fs meta/internal/kv meta/internal/state",
	"meta/internal/history":    "fs meta/internal/kv meta/internal/state",
	"meta/internal/txmemory":   "fs",
	"meta/internal/inline":     "fs meta/internal/kv meta/internal/state",
	"meta/internal/pending":    "fs meta/internal/kv meta/internal/state",
	"meta/internal/placement":  "fs meta/internal/kv meta/internal/state chunks/conscience chunks/protection",
	"meta/internal/archive":    "fs fs/disk/... meta/internal/kv meta/internal/state ./datadir ./raftsnap",
	"meta/internal/statestore": "fs fs/disk meta/internal/kv meta/internal/state ./archive ./datadir",
	"meta/internal/raftlog":    "fs fs/disk meta/internal/wal ./datadir ./membership ./raftgate ./raftsnap chunks/conscience",

	"chunks":            "fs fs/disk/... chunks/...",
	"chunks/ec":         "fs",
	"chunks/conscience": "fs",
	"chunks/protection": "fs chunks/conscience",
	"chunks/segment":    "fs fs/disk/...",

	"mount":                      "fs fs/acl fs/client fs/kept mount/device mount/keeper mount/internal/kcache mount/internal/smbd",
	"mount/internal/smbd":        "fs",
	"mount/internal/kcache":      "fs fs/kept",
	"mount/device":               "fs fs/kept mount/keeper",
	"mount/keeper":               "fs",
	"mount/s3":                   "fs fs/client mount/httpd mount/s3/...",
	"mount/s3/s3test":            "mount/s3/internal/sign",
	"mount/s3/accesskey":         "fs mount/internal/sealed",
	"mount/internal/sealed":      "fs",
	"mount/account":              "fs mount/internal/sealed mount/s3/accesskey",
	"mount/s3/bucket":            "fs mount/s3/internal/sign",
	"mount/s3/internal/fault":    "fs fs/client",
	"mount/s3/internal/sign":     "./fault",
	"mount/s3/internal/checksum": "fs ./fault",
	"mount/s3/internal/objects":  "fs fs/acl fs/client ./checksum ./fault",
	"mount/httpd":                "",
	"cmd/wakefs/internal/console": `fs fs/client fs/disk fs/node/admin fs/trust fs/wire mount/httpd mount/s3 mount/s3/accesskey
		fs/acl cmd/wakefs/internal/console/... triggers triggers/examples triggers/install triggers/layout triggers/script triggers/wake`,
	"cmd/wakefs/internal/console/internal/trend":      "fs fs/disk fs/node/admin",
	"cmd/wakefs/internal/console/internal/wording":    "fs",
	"cmd/wakefs/internal/console/internal/listing":    "",
	"cmd/wakefs/internal/console/internal/filename":   "",
	"cmd/wakefs/internal/console/internal/picture":    "",
	"cmd/wakefs/internal/console/internal/preview":    "triggers/wake",
	"cmd/wakefs/internal/console/internal/sessions":   "fs fs/disk",
	"cmd/wakefs/internal/console/internal/userfs":     "fs fs/acl fs/client fs/glob triggers/script",
	"cmd/wakefs/internal/console/internal/uploadlink": "fs fs/client fs/node/admin mount/account ./userfs",
	"cmd/wakefs/internal/console/internal/zipstream":  "",
	"mount/posixtest": "fs/testkit",

	"triggers":                 "fs fs/acl fs/client fs/disk triggers/...",
	"triggers/deploy/registry": "fs fs/acl triggers/script triggers/wake",
	"triggers/calllog":         "fs fs/client ./logstore ./registry",
	"triggers/dispatch/admit":  "fs fs/client triggers/script ./gate ./host ./registry ./sched ./wait",
	"triggers/run": `fs fs/acl fs/client triggers/script triggers/wake triggers/worker
		./buildstore ./calllog ./chain ./egress ./gate ./host ./registry ./tail ./usage ./wait`,
	"triggers/run/usage": "fs triggers/script triggers/wake",
	"triggers/watch":     "fs triggers/script ./admit ./chain ./gate ./registry",
	"triggers/dispatch": `fs triggers/script triggers/wake triggers/worker
		./admit ./calllog ./chain ./egress ./feedindex ./gate ./passes ./registry ./retry ./run ./sched ./wait`,
	"triggers/dispatch/internal/retry": "fs ./run ./sched ./wait",
	"triggers/deploy": `fs fs/acl fs/client triggers/layout triggers/script triggers/wake
		./admit ./buildfile ./buildstore ./calllog ./gate ./host ./passes ./registry ./run`,
	"triggers/dispatch/passes":              "fs triggers/script triggers/wake ./host ./registry ./sched",
	"triggers/run/internal/fold":            "fs",
	"triggers/calllog/internal/logstore":    "",
	"triggers/run/host":                     "fs fs/acl fs/client triggers/script triggers/wake ./egress ./fold ./gate ./memfs ./rebase ./result ./wait ./workspace ./written",
	"triggers/internal/memfs":               "fs fs/acl triggers/wake ./result",
	"triggers/internal/workspace":           "triggers/wake ./memfs",
	"triggers/internal/result":              "fs fs/acl triggers/wake",
	"triggers/run/internal/rebase":          "fs fs/acl",
	"triggers/dispatch/internal/sched":      "fs ./feedindex ./gate ./wait chunks/conscience",
	"triggers/dispatch/internal/feedindex":  "fs",
	"triggers/run/gate":                     "fs ./chain ./wait",
	"fs/funcapi/wait":                       "",
	"triggers/run/internal/written":         "",
	"triggers/run/internal/tail":            "",
	"triggers/run/egress":                   "fs triggers/script triggers/wake",
	"triggers/command":                      "fs/sysmem triggers/script triggers/command/terminal triggers/wake triggers/internal/confine triggers/command/internal/sandboxinit ./image ./overlay",
	"triggers/command/overlay":              "triggers/script triggers/command/terminal triggers/wake",
	"triggers/command/internal/sandboxinit": "triggers/command/terminal triggers/internal/confine",
	"triggers/internal/confine":             "",
	"triggers/command/image":                "",
	"triggers/run/imagekeeper":              "fs fs/client triggers/script triggers/wake triggers/worker ./host ./image ./registry ./run",
	"fs/funcapi/chain":                      "fs",
	"triggers/build/buildfile":              "triggers/script triggers/worker",
	"triggers/build/buildstore":             "fs fs/client triggers/script ./buildfile",
	"triggers/build":                        "triggers triggers/build/buildfile ./script",
	"triggers/install":                      "fs fs/acl fs/client triggers triggers/run/host triggers/command/overlay ./layout ./script ./wake",
	"triggers/wake":                         "triggers/wake triggers/wake/internal/... triggers/internal/filenames",
	"triggers/wake/internal":                "",
	"triggers/wake/wakemail":                "triggers/wake",
	"triggers/wake/wakerclone":              "triggers/wake triggers/internal/filenames",
	"triggers/internal/filenames":           "",
	"triggers/internal/optimization":        "",
	"triggers/wake/wakenet":                 "triggers/wake",
	"triggers/wake/waketest":                "triggers/internal/memfs triggers/wake",
	"triggers/examples":                     "triggers/wake triggers/wake/wakemail triggers/wake/wakerclone",
	"triggers/examples/internal":            "triggers/wake",
	"triggers/command/terminal":             "",
	"triggers/layout":                       "triggers/script",
	"triggers/script":                       "fs/glob triggers/wake triggers/script/... triggers/internal/filenames triggers/internal/optimization",
	"triggers/script/internal":              "triggers/script/...",
	"triggers/worker": `triggers/wake triggers/wake/wakemail triggers/wake/wakerclone
		triggers/script triggers/script/object triggers/script/calc
		triggers/command triggers/internal/confine triggers/command/image triggers/internal/workspace triggers/worker/... fs/sysmem`,
	"triggers/worker/start":    "triggers/wake triggers/worker/internal/...",
	"triggers/worker/internal": "triggers/wake/... triggers/script/... triggers/worker/...",

	"cmd/wakefs/dist/internal":       "",
	"cmd/wakefs":                     "cmd/wakefs/internal/cli",
	"cmd/wakefs/internal/cli":        "fs/... mount mount/keeper mount/s3/accesskey mount/account triggers/... ./holder ./manpage ./mountpoint ./source ./wrap",
	"cmd/wakefs/internal/wrap":       "cmd/wakefs/internal/mountpoint fs/acl triggers triggers/layout triggers/script triggers/command/terminal triggers/wake",
	"cmd/wakefs/internal/source":     "triggers/examples triggers/install triggers/layout triggers/script",
	"cmd/wakefs/internal/holder":     "",
	"cmd/wakefs/internal/manpage":    "",
	"cmd/wakefs/internal/mountpoint": "mount",
	"cmd/wakefs/e2e/internal":        "",
	"cmd/wakefs/e2e/internal/model":  "fs/node/admin fs/testkit fs/wire mount/s3/s3test",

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
	out, err := exec.Command("go", "list", "-json=ImportPath,Name,Dir,Doc,Imports,GoFiles", module+"/...").Output()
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
