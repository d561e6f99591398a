package admin

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"
)

// The states of a node.
const (
	NodeOK       = "ok"
	NodeFailing  = "failing"  // some of its disks are unusable, or its replica is
	NodeFull     = "full"     // one of its disks is full, or that of its data directory
	NodeAway     = "away"     // none of its disks is reachable
	NodeDraining = "draining" // its shards are moving to other nodes
	NodeDrained  = "drained"  // no stripe needs it any more
)

// FullBelow is the free space, in bytes, below which a disk is full: the size of the largest shard.
const FullBelow = 4 << 20

// The roles of a node in the raft group of the metadata.
const (
	MetaLeads = "leads"
	MetaVotes = "votes" // voter: can be elected, and counts toward the quorum
	MetaCopy  = "copy"  // non-voter: can replace a voter
	MetaNone  = "none"
	MetaFar   = "far" // has no replica and will not be given one
)

// The states of a node's replica of the metadata.
const (
	ReplicaOK         = "ok"
	ReplicaFull       = "full"       // it works, but its disk is full or nearly so
	ReplicaUnwritable = "unwritable" // it has no space for its log, and resumes when it has
	ReplicaDiverged   = "diverged"   // it differs from the others, and is being replaced
	ReplicaStalled    = "stalled"    // it votes, but cannot apply the entries of a newer release
	ReplicaStopped    = "stopped"    // it has failed until the node is restarted
)

type (
	// Node is an element of the response to "node.list".
	Node struct {
		ID       string  `json:"id"`
		Name     string  `json:"name"` // host name
		Addr     string  `json:"addr"` // advertised address
		State    string  `json:"state"`
		Disks    int     `json:"disks"`
		Failed   int     `json:"failed_disks"`
		Capacity uint64  `json:"capacity_bytes"`
		Free     uint64  `json:"free_bytes"`
		Stored   uint64  `json:"stored_bytes"` // bytes of shards
		Score    float64 `json:"score"`        // of its worst disk, 0 to 100
		Left     uint64  `json:"left_stripes"` // stripes that still have shards on a draining node
		Metadata string  `json:"metadata"`     // raft role: leads, votes, copy, none or far
		Running  int     `json:"running"`      // function calls

		Full int    `json:"full_disks"`
		Zone string `json:"zone,omitempty"`
		// Slow counts its disks that are much slower than their peers. SlowMetadata says that of
		// the disk of its data directory.
		Slow         int  `json:"slow_disks,omitempty"`
		SlowMetadata bool `json:"slow_metadata,omitempty"`
		// Replica is one of the Replica constants, or empty if the node has not said.
		Replica string `json:"replica,omitempty"`
		// Unresponsive says that the node did not respond when it was asked just now. State follows
		// the leader's view, which takes ten seconds to change.
		Unresponsive bool `json:"unresponsive,omitempty"`
		// Release is as in `wakefs version`, or EarlierRelease. It is empty if the node has not said.
		Release string `json:"release,omitempty"`
		// Rebuild is set in a Status if none of the node's disks can be used.
		Rebuild *Rebuild `json:"rebuild,omitempty"`
	}
	// Rebuild says what it costs to remove a node as lost. Its sizes are those of data.
	Rebuild struct {
		Bytes    uint64 `json:"rebuild_bytes"`  // what must be rebuilt
		Kept     uint64 `json:"kept_bytes"`     // what all files and named snapshots take
		Capacity uint64 `json:"capacity_bytes"` // what the other nodes hold with the protection
		Fits     bool   `json:"fits"`           // the rebuild can end, and leave room for writers
	}
	// NodeRequest is the request of "node.drain", "node.far" and "node.remove".
	NodeRequest struct {
		Node string `json:"node"`           // ID or name
		Undo bool   `json:"undo,omitempty"` // cancel a drain, or allow a replica again
		// the node is gone for good: rebuild its shards from the others
		Lost bool `json:"lost,omitempty"`
		// LoseFiles accepts the loss of files that the remaining disks cannot reconstruct.
		LoseFiles bool `json:"lose_files,omitempty"`
	}
)

// EarlierRelease stands for the release of a node of 0.9.0 or earlier, which is refused.
const EarlierRelease = "earlier"

// Releases returns the releases that some nodes are known to run, sorted.
func Releases(nodes []Node) (releases []string) {
	for i := range nodes {
		if nodes[i].Release != "" {
			releases = append(releases, nodes[i].Release)
		}
	}
	slices.Sort(releases)
	return slices.Compact(releases)
}

// String describes the cost for people, in whole sentences.
func (r *Rebuild) String() string {
	text := fmt.Sprintf("The other nodes must rebuild %s. They have room for %s of protected data, and the files take %s.",
		humanize.IBytes(r.Bytes), humanize.IBytes(r.Capacity), humanize.IBytes(r.Kept))
	if r.Fits {
		return text
	}
	return text + " That leaves too little room for new data, so the rebuild would stop halfway, and some data " +
		"would lack redundancy until there is more space. Add the node's successor first."
}
