package admin

// The states of a mount.
const (
	MountOK     = "ok"
	MountSlow   = "slow"   // it has recently delayed other mounts' changes
	MountSilent = "silent" // it is not responding
	MountAway   = "away"   // it has been silent for so long that the leader no longer waits for it
)

// Mount is a mount of the file system, on any machine.
type Mount struct {
	Name   string  `json:"name"` // HOST:DIR
	State  string  `json:"state"`
	Silent float64 `json:"silent_seconds"` // time since its last heartbeat
	Wait   float64 `json:"wait_seconds"`   // longest delay of a change in the last minute
	Waited float64 `json:"waited_seconds"` // total delay of changes under the current leader
}
