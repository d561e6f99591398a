package admin

import (
	"fmt"
	"strings"
)

type (
	// Protection says which failures the data of a cluster survives.
	Protection struct {
		// The setting: "disk", "node" or "zone", and how many of them may fail at once.
		Against  string `json:"against"`
		Failures int    `json:"failures"`
		// Target is the setting, as far as the hardware allows.
		Target Tolerance `json:"target"`
		// Survives is what the least protected data survives now, of the data that can be read.
		Survives Tolerance `json:"survives"`
		// Metadata is what the quorum of voters survives now. Each voter has one disk for it.
		Metadata Tolerance `json:"metadata_survives"`
		// Critical lists the nodes whose failure would make data unreadable.
		Critical List[string] `json:"critical_node_ids"`

		// Below is the readable data that survives less than Target now. ToMove is the data that no
		// repair and no returning disk can protect, and that is moved or rewritten.
		Below  uint64 `json:"below_target_bytes"`
		ToMove uint64 `json:"to_move_bytes"`
		// Left estimates the time until ToMove is zero. It is 0 if there is no estimate yet.
		Left float64 `json:"left_seconds"`
		// Stalled says that ToMove waits for space. Add lists disks that are sure to provide enough.
		Stalled bool          `json:"stalled"`
		Add     List[NewDisk] `json:"disks_to_add"`

		// Capacity and Free are the space for data with this protection, before any reserves.
		Capacity uint64 `json:"capacity_bytes"`
		Free     uint64 `json:"free_bytes"`
	}
	// Tolerance counts the disks, or the nodes, or the zones that may fail at the same time.
	Tolerance struct {
		Disks int `json:"disks"`
		Nodes int `json:"nodes"`
		Zones int `json:"zones"`
	}
	// NewDisk is a disk that an operator should add.
	NewDisk struct {
		NodeID string `json:"node_id"`
		Node   string `json:"node"` // its name, for display
		Size   uint64 `json:"size_bytes"`
	}
	// ProtectRequest is the request of "protect". Zero fields keep their part of the setting.
	ProtectRequest struct {
		Against  string `json:"against,omitempty"`
		Failures int    `json:"failures,omitempty"`
		DryRun   bool   `json:"dry_run,omitempty"` // report on the new setting, but do not store it
	}
	// ProtectAnswer is the response to "protect".
	ProtectAnswer struct {
		Protection
		Unreadable uint64        `json:"unreadable_bytes"` // includes lost data
		Remarks    List[Problem] `json:"remarks"`
		DryRun     bool          `json:"dry_run"`
	}
)

// String describes a tolerance for people, as in "the loss of 2 disks or 1 node".
func (t Tolerance) String() string {
	var parts []string
	for i, n := range []int{t.Disks, t.Nodes, t.Zones} {
		kind := []string{"disk", "node", "zone"}[i]
		if n > 1 {
			kind += "s"
		}
		if n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", kind))
		}
	}
	if len(parts) == 0 {
		return "no failure"
	}
	return "the loss of " + strings.Join(parts, " or ")
}
