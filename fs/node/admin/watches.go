package admin

import (
	"github.com/wakefs/wakefs/fs/funcapi"
)

// The calls about the holder and the dead letters of a durable watch.
const (
	HoldWatch        Method[funcapi.WatchHoldRequest, HoldAnswer]             = "watch.hold"
	ReleaseWatch     Method[funcapi.WatchReleaseRequest, funcapi.WatchHolder] = "watch.release"
	ListWatchLetters Method[FunctionRequest, List[Invocation]]                = "watch.dead"
	RequeueWatch     Method[funcapi.WatchRequeueRequest, uint64]              = "watch.requeue"
)

// HoldAnswer is the response to "watch.hold".
type HoldAnswer struct {
	funcapi.WatchHold
	Mount []byte `json:"mount_base64,omitempty"` // the mount point of the node that was asked
}
