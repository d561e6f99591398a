package admin

import "time"

// Traffic counts the successful requests for shards on one node's disks. The response to "traffic"
// has one by node ID, which is nil if the node does not respond.
type Traffic struct {
	Since  time.Time `json:"since"` // when the counting began
	Reads  Transfers `json:"reads"`
	Writes Transfers `json:"writes"`
}

// Transfers is the sum of some requests.
type Transfers struct {
	Count uint64        `json:"count"`
	Bytes uint64        `json:"bytes"`
	Took  time.Duration `json:"took_ns"`
}
