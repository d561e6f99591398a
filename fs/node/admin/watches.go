package admin

import (
	"github.com/wakefs/wakefs/triggers/watch"
)

// The calls about the holder and the dead letters of a durable watch. Release 0.8.0 has none.
const (
	HoldWatch        Method[watch.HoldRequest, HoldAnswer]      = "watch.hold"
	ReleaseWatch     Method[watch.ReleaseRequest, watch.Holder] = "watch.release"
	ListWatchLetters Method[FunctionRequest, List[Invocation]]  = "watch.dead"
	RequeueWatch     Method[watch.RequeueRequest, uint64]       = "watch.requeue"
)

// HoldAnswer is the response to "watch.hold".
type HoldAnswer struct {
	watch.Hold
	Mount []byte `json:"mount_base64,omitempty"` // the mount point of the node that was asked
}
