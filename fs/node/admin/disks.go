package admin

// The states of a ClusterDisk, besides DiskOK, DiskFull, DiskFailed and DiskDraining.
const (
	DiskRebuilding = "rebuilding" // it was given up, and its shards are being rebuilt on other disks
	DiskRemoved    = "removed"    // no data needs it, and no node uses it
)

type (
	// ClusterDisk is an element of the response to "disk.list", and the response to "disk.show",
	// "disk.add", "disk.class", "disk.remove" and "disk.erase".
	ClusterDisk struct {
		ID     uint32 `json:"id"`
		NodeID string `json:"node_id"`
		Node   string `json:"node"` // host name
		// Path is empty if the node does not respond, or no longer uses the disk.
		Path     string `json:"path"`
		State    string `json:"state"`
		Failed   string `json:"failed,omitempty"` // why it cannot be used
		Capacity uint64 `json:"capacity_bytes"`
		Free     uint64 `json:"free_bytes"`
		Stored   uint64 `json:"stored_bytes"` // bytes of shards
		// What has yet to be moved or rebuilt, while it is draining or rebuilding.
		LeftStripes uint64 `json:"left_stripes"`
		LeftBytes   uint64 `json:"left_bytes"` // of their data

		Slow bool `json:"slow,omitempty"` // much slower than its peers
		// Class is "fast" or "bulk". It is empty while the disk's node or the leader runs 0.10.0.
		Class string `json:"class,omitempty"`
	}
	// DiskRequest is the request of "disk.show", "disk.add", "disk.class", "disk.erase",
	// "disk.remove" and "disk.replace". The last two return at once, and the node finishes by
	// itself: "disk.show" then reports DiskRemoved.
	DiskRequest struct {
		// Disk is the ID of any disk, or the absolute path of one on the node that is asked.
		Disk string `json:"disk,omitempty"`
		// Path is the absolute path of the new disk's folder, on the node that gets it. Without one,
		// "disk.replace" takes the folder of the old disk.
		Path string `json:"path,omitempty"`
		// Node gets the disk of "disk.add". It is a name, ID or address; empty: the node that is asked.
		Node string `json:"node,omitempty"`
		// Class is "fast" or "bulk", for "disk.class".
		Class string `json:"class,omitempty"`

		Undo bool `json:"undo,omitempty"` // cancel a removal that is still draining
		// LessProtection accepts that the remaining disks allow less protection than there is now.
		LessProtection bool `json:"less_protection,omitempty"`
		// LoseFiles accepts the loss of files that cannot be rebuilt without a failed disk.
		LoseFiles bool `json:"lose_files,omitempty"`
	}
	// DiskReplacement is the response to "disk.replace".
	DiskReplacement struct {
		Old ClusterDisk `json:"old"`
		New ClusterDisk `json:"new"`
	}
)
