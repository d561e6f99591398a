package admin

import (
	"context"
	"encoding/json"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// A Method declares a call with a request of type Q and one response of type A. Its value is the
// name on the wire.
type Method[Q, A any] string

// A Stream declares a call with a request of type Q and any number of responses of type A.
type Stream[Q, A any] string

// None is the request or response of a call that needs none.
type None = struct{}

// Call sends a request, and returns the response. It fails as the function Call does.
func (m Method[Q, A]) Call(ctx context.Context, node *wire.Admin, request Q) (A, error) {
	return Call[A](ctx, node, string(m), request)
}

// Each sends a request, and calls each with every response until it returns an error.
func (s Stream[Q, A]) Each(ctx context.Context, node *wire.Admin, request Q, each func(A) error) error {
	return Lines(ctx, node, string(s), request, func(line []byte) error {
		var response A
		if err := json.Unmarshal(line, &response); err != nil {
			return err
		}
		return each(response)
	})
}

// The calls about the cluster.
const (
	GetStatus     Method[None, Status]                  = "status"
	GetHealth     Method[None, Health]                  = "health"
	GetTraffic    Method[None, map[string]*Traffic]     = "traffic"
	Explain       Method[ExplainRequest, []Explained]   = "explain"
	Protect       Method[ProtectRequest, ProtectAnswer] = "protect"
	UpgradeFormat Method[UpgradeRequest, Format]        = "upgrade"
	RunCheck      Stream[CheckRequest, CheckReport]     = "fsck"
)

// The calls about nodes and disks.
const (
	ListNodes    Method[None, []Node]                 = "node.list"
	DrainNode    Method[NodeRequest, Node]            = "node.drain"
	SetFar       Method[NodeRequest, Node]            = "node.far"
	RemoveNode   Method[NodeRequest, None]            = "node.remove"
	ListDisks    Method[None, []ClusterDisk]          = "disk.list"
	ShowDisk     Method[DiskRequest, ClusterDisk]     = "disk.show"
	AddDisk      Method[DiskRequest, ClusterDisk]     = "disk.add"
	RemoveDisk   Method[DiskRequest, ClusterDisk]     = "disk.remove"
	EraseDisk    Method[DiskRequest, ClusterDisk]     = "disk.erase"
	ReplaceDisk  Method[DiskRequest, DiskReplacement] = "disk.replace"
	SetDiskClass Method[DiskRequest, ClusterDisk]     = "disk.class"
)

// The calls about access.
const (
	AddToken          Method[TokenRequest, Token]                 = "token.new"
	AddTokenWithTerms Method[TokenRequest, Token]                 = "token.terms"
	AddTokenForFolder Method[TokenRequest, Token]                 = "token.folder"
	ListTokens        Method[None, []trust.Member]                = "token.list"
	RevokeToken       Method[TokenRequest, None]                  = "token.revoke"
	AddUser           Method[UserRequest, User]                   = "user.add"
	ListUsers         Method[None, List[User]]                    = "user.list"
	SetUser           Method[UserRequest, User]                   = "user.set"
	InviteUser        Method[UserRequest, User]                   = "user.invite"
	SuspendUser       Method[UserRequest, User]                   = "user.suspend"
	ResumeUser        Method[UserRequest, User]                   = "user.resume"
	RemoveUser        Method[UserRequest, User]                   = "user.remove"
	AddS3Key          Method[S3Key, NewS3Key]                     = "s3.key.add"
	ListS3Keys        Method[None, []S3Key]                       = "s3.key.list"
	RemoveS3Key       Method[S3Key, None]                         = "s3.key.remove"
	SetPublic         Method[S3Public, None]                      = "s3.public"
	ShareObject       Method[S3Share, string]                     = "s3.share"
	AddLink           Method[LinkRequest, UploadLink]             = "link.add"
	ListLinks         Method[None, List[UploadLink]]              = "link.list"
	RemoveLink        Method[LinkRequest, UploadLink]             = "link.remove"
	ListHeld          Method[None, List[HeldCredential]]          = "held.list"
	ResumeHeld        Method[ResumeRequest, List[HeldCredential]] = "held.resume"
	LinkToConsole     Method[WebRequest, string]                  = "web"
	Quotas            Method[QuotaRequest, List[Quota]]           = wire.Quotas
)

// The calls about history.
const (
	ShowHistory    Method[None, History]                      = "history"
	SetHistory     Method[HistoryRequest, History]            = "history.set"
	SetRetention   Method[RetentionRequest, Expiring]         = "history.keep"
	Forget         Method[ForgetRequest, Forgotten]           = "history.forget"
	PreviewForget  Method[ForgetRequest, Forgettable]         = "history.forgettable"
	EraseHistory   Method[None, Erased]                       = "history.erase"
	AddSnapshot    Method[SnapshotRequest, Snapshot]          = "snapshot.create"
	ListSnapshots  Method[None, List[Snapshot]]               = wire.ListingSnapshots
	RemoveSnapshot Method[SnapshotRequest, Snapshot]          = "snapshot.delete"
	ListVersions   Method[VersionsRequest, List[FileVersion]] = wire.ListingVersions
	ShowCall       Method[CallRequest, CallChanges]           = "undo.call"
	Undo           Stream[UndoRequest, UndoReport]            = wire.Undoing
)

// The calls about the off-site copy.
const (
	SetOffsite  Method[OffsiteRequest, Recovery]        = "offsite.set"
	StopOffsite Method[OffsiteOffRequest, None]         = "offsite.off"
	ShowOffsite Method[None, Offsite]                   = "offsite.status"
	SyncOffsite Stream[OffsiteSyncRequest, OffsiteSync] = "offsite.sync"
)

// The calls about functions.
const (
	ListFunctions    Method[None, []Function]                = "trigger.list"
	ShowFunction     Method[FunctionRequest, FunctionDetail] = "trigger.show"
	SetFunction      Method[FunctionRequest, None]           = "trigger.set"
	RollBackFunction Method[FunctionRequest, string]         = "trigger.rollback"
	RemoveFunction   Method[FunctionRequest, None]           = "trigger.remove"
	StageBuild       Method[BuildPiece, None]                = "trigger.stage"
	InstallFunctions Method[InstallRequest, []Installed]     = "trigger.install"
	ListApplied      Method[AppliedRequest, []Function]      = "trigger.applied"
	TryScript        Method[TryRequest, Tried]               = "trigger.try"
	ListActivity     Method[None, []Activity]                = "trigger.activity"
	ShowRecent       Method[RecentRequest, Recent]           = "trigger.recent"
	TraceFile        Method[TraceRequest, Trace]             = "trigger.trace"
	RunFunction      Stream[RunRequest, RunReport]           = "trigger.run"
	ReadLogs         Stream[LogsRequest, Entry]              = "trigger.logs"
	AddSecret        Method[SecretRequest, None]             = "secret.set"
	ListSecrets      Method[None, []funcapi.SecretInfo]      = "secret.list"
	RemoveSecret     Method[SecretRequest, None]             = "secret.remove"
)

// The calls about the grants of one node. Only root and the node's user may make them, on its
// socket.
const (
	PlanGrants   Method[GrantRequest, GrantPlan] = "grant.plan"
	AddGrants    Method[GrantRequest, Programs]  = "grant.add"
	RevokeGrants Method[GrantRequest, Revoked]   = "grant.revoke"
	ListGrants   Method[None, List[Grant]]       = "grant.list"
)

// The calls about events.
const (
	ListWaiting     Method[WaitingRequest, Waiting]                         = "trigger.waiting"
	ListDeadLetters Method[FunctionRequest, List[Invocation]]               = "trigger.dead"
	Requeue         Method[RequeueRequest, uint64]                          = "trigger.requeue"
	RollbackDrops   Method[FunctionRequest, uint64]                         = "trigger.rollback-drops"
	RetryDrops      Method[RequeueRequest, uint64]                          = "trigger.retry-drops"
	CancelCalls     Method[CancelRequest, int]                              = "trigger.cancel"
	CancelPasses    Method[CancelPassesRequest, List[funcapi.PassProgress]] = "trigger.cancel-passes"
	AwaitIdle       Method[WaitRequest, WaitEnd]                            = "trigger.wait"
	PollWatch       Method[funcapi.WatchRequest, WatchAnswer]               = "watch"
	ListWatches     Method[None, []Watch]                                   = "watch.list"
)
