package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Local is what only a node itself can find out. It sends that to the others, so that Attention has
// the same entries on every node.
type Local struct {
	Sandbox      string                 `json:"sandbox,omitempty"`  // why functions cannot run
	Programs     string                 `json:"programs,omitempty"` // why no program can
	Missing      []admin.MissingProgram `json:"missing,omitempty"`
	Tasks        map[string]string      `json:"tasks,omitempty"`        // why they have ended, by name
	Publisher    string                 `json:"publisher,omitempty"`    // why its last scan has failed
	Corrupt      map[fs.ServerID]int64  `json:"corrupt,omitempty"`      // shards, by disk
	Certificates map[string]Validity    `json:"certificates,omitempty"` // by flag

	// UnseenWriters is why its mount cannot see whether some writers are killed.
	UnseenWriters string `json:"unseen_writers,omitempty"`
}

// Validity is that of a certificate.
type Validity struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// checkSandbox reports that a node cannot run functions, or programs that it allows.
func (d *diagnosis) checkSandbox(n *Node) {
	node := n.ID
	if node == d.Self { // the released IDs name no node
		node = ""
	}

	if n.Local.Sandbox != "" {
		d.add(admin.ProblemNoSandbox, node, "functions cannot run on "+n.label()+": "+n.Local.Sandbox,
			"remove the cause and restart the node")
	}

	add := func(what, reason string) {
		cause, advice, found := strings.Cut(reason, "; ")
		if !found {
			advice = "remove the cause"
		}
		advice += "; if no function needs it, remove its flag or its grant (`wakefs function allow --list`)"
		d.add(admin.ProblemNoProgram, node, what+" cannot run on "+n.label()+": "+cause, advice).about(what)
	}
	if n.Local.Programs != "" {
		add("programs", n.Local.Programs)
	}
	for _, p := range n.Local.Missing {
		add(p.Name, p.Reason)
	}
}

// manyCorrupt is more shards than one bad sector can damage.
const manyCorrupt = 3

// checkLocal adds the warnings about one node.
func (d *diagnosis) checkLocal(n *Node) {
	if n.ID != d.Self { // otherwise they are among the problems
		d.checkSandbox(n)
	}

	for _, name := range slices.Sorted(maps.Keys(n.Local.Tasks)) {
		what := fmt.Sprintf("the background task %q of %s has ended: %s", name, n.label(), n.Local.Tasks[name])
		d.add(admin.WarningTaskFails, n.ID, what, "remove the cause and restart the node").about(name)
	}
	if n.Local.Publisher != "" {
		d.add(admin.WarningTaskFails, n.ID, n.label()+" cannot publish the scripts of --triggers: "+n.Local.Publisher,
			"remove the cause; the node tries again by itself").about("triggers")
	}

	if why := n.Local.UnseenWriters; why != "" {
		what := "the mount of " + n.label() + " cannot see whether some writers are killed, so half a file may be ready: " + why
		d.add(admin.WarningWritersUnseen, n.ID, what, "start its container with --pid=host --cap-add SYS_PTRACE")
	}

	for _, id := range slices.Sorted(maps.Keys(n.Local.Corrupt)) {
		if shards := n.Local.Corrupt[id]; shards >= manyCorrupt {
			d.add(admin.WarningDiskCorrupts, n.ID, fmt.Sprintf("disk %d of %s has corrupted %d shards", id, n.label(), shards),
				"check the disk (smartctl), its cable and the machine's memory; a restart of the node resets the count; "+
					"to retire the disk, add another and run", "disk", "remove", fmt.Sprint(id)).about(id)
		}
	}

	for _, flag := range slices.Sorted(maps.Keys(n.Local.Certificates)) {
		d.checkCertificate(n, flag)
	}
}

// A certificate is reported for the last fifth of its life, and for at most two weeks. By then an
// automatic renewal, which is usually due with a third left, has failed.
const (
	expiryShare  = 5
	expiryNotice = 14 * 24 * time.Hour
)

func (d *diagnosis) checkCertificate(n *Node, flag string) {
	valid := n.Local.Certificates[flag]
	left := valid.Until.Sub(d.Now)
	if left > min(valid.Until.Sub(valid.From)/expiryShare, expiryNotice) {
		return
	}

	verb := "expires"
	if left < 0 {
		verb = "expired"
	}
	date := valid.Until.UTC().Format("2006-01-02 15:04 UTC")
	d.add(admin.WarningCertificateExpires, n.ID, fmt.Sprintf("the certificate in %s of %s %s on %s", flag, n.label(), verb, date),
		"renew it; the node reads the new files by itself, and logs why if it cannot").about(strings.TrimLeft(flag, "-"))
}
