package admin

import "strings"

// The kinds of problem, from the worst to the mildest. Later releases may add kinds.
const (
	ProblemWrongFileSystem = "wrong-file-system" // another file system's node belongs here
	ProblemNoLeader        = "no-leader"         // no quorum, or this node is partitioned from it
	ProblemDataDeleted     = "data-deleted"      // a running node's data directory is gone
	ProblemMetadataOld     = "metadata-old"      // a node's disks have seen newer metadata than it has
	ProblemLost            = "lost"              // stripes cannot be rebuilt
	ProblemUnreadable      = "unreadable"        // stripes have too few reachable disks
	ProblemMetadataDamage  = "metadata-damaged"  // a check has found violations
	ProblemNotWritable     = "not-writable"      // no placement group takes new data
	ProblemUnreachable     = "node-unreachable"  // a node is silent, starts, stops or is refused
	ProblemReplica         = "replica-failed"    // a node does not follow the raft log
	ProblemDiskFailed      = "disk-failed"
	ProblemMetadataFull    = "metadata-full" // the disk of a data directory is full, or nearly so
	ProblemDiskFull        = "disk-full"
	ProblemWritesStalled   = "writes-stalled" // the writes of a node do not advance
	ProblemOffsiteOnly     = "offsite-only"   // data is in the off-site copy, but not on the disks
	ProblemNoRedundancy    = "no-redundancy"  // data would not survive one more failure
	ProblemNoSpareVoter    = "no-spare-voter" // the quorum would not survive the loss of a voter
	ProblemBelowTarget     = "below-target"   // data has redundancy, but less than was asked for
	ProblemDegraded        = "degraded"       // stripes are missing shards
	ProblemDiskUnchecked   = "disk-unchecked" // a disk was opened, and may lack shards
	ProblemOffsiteLate     = "offsite-late"   // changes have waited too long for an off-site point
	ProblemNoSandbox       = "no-sandbox"     // functions cannot run on a node
	ProblemNoProgram       = "no-program"     // a program that is allowed cannot run on a node
)

// The kinds of warning. Later releases may add kinds. ProblemNoSandbox and ProblemNoProgram are
// warnings on all nodes but the one that has them.
const (
	WarningSpaceLow         = "space-low"         // less than a tenth of the space is free
	WarningHTTPDiffers      = "http-differs"      // the nodes do not allow the same requests
	WarningFunctionFails    = "function-fails"    // dead letters, or a failed last attempt
	WarningFunctionRejects  = "function-rejects"  // it has rejected its last three files
	WarningFunctionLoses    = "function-loses"    // other functions delete its waiting files
	WarningFunctionProblem  = "function-problem"  // it has said that it needs a person
	WarningFunctionRecalled = "function-recalled" // it is an old sample that can lose data
	WarningFunctionRefused  = "function-refused"  // its newest save was refused
	WarningFunctionWaits    = "function-waits"    // for its script, a node, a server or itself
	WarningFunctionsUnknown = "functions-unknown" // the leader has not listed the functions

	WarningNeedsSpace   = "needs-space"   // after a failure, new data would lack room
	WarningRebuildWaits = "rebuild-waits" // data that has its protection cannot leave a disk
	WarningClockDiffers = "clock-differs" // a node's clock is far from the others'

	WarningAccessHeld         = "access-held"         // since a restore or recovery
	WarningTaskFails          = "task-fails"          // a node's background task has ended, or fails
	WarningDiskCorrupts       = "disk-corrupts"       // a disk has had several corrupt shards
	WarningCertificateExpires = "certificate-expires" // of S3 or the console; also if it has expired
	WarningQuotaLow           = "quota-low"           // less than a tenth of a quota is left
	WarningOffsiteGrows       = "offsite-grows"       // expired points cannot be deleted
	WarningWritersUnseen      = "writers-unseen"      // a mount cannot see its writers' end
)

// The kinds of remark. Later releases may add kinds.
const (
	RemarkCapped        = "capped"         // the hardware cannot provide the protection that was set
	RemarkNoZone        = "no-zone"        // zones matter, and a node has none
	RemarkUnusableSpace = "unusable-space" // much space cannot hold protected data
	RemarkSharedDevice  = "shared-device"  // several disks of this node are on one device
	RemarkRightsChange  = "rights-change"  // the next save of a function will give it other rights
	RemarkOffsite       = "offsite"        // the off-site copy is read-only, or an attempt has failed
	RemarkStaleCopy     = "stale-copy"     // a node's disks lack the latest copy of the metadata
	RemarkSlow          = "slow"           // a disk is much slower than its peers
	RemarkNotWarm       = "not-warm"       // a function's last call has made its imports anew
	RemarkMixedReleases = "mixed-releases" // the nodes run different releases
)

// Problem is something that keeps a cluster from being healthy, or else a warning or a remark.
type Problem struct {
	Kind   string `json:"kind"`              // one of the Problem, Warning or Remark constants
	Node   string `json:"node_id,omitempty"` // the node that has it, if it is one node's
	What   string `json:"what"`
	Advice string `json:"advice"`
	// Command is the command that Advice ends in, if any. A shell on the machine of the node that
	// reported the problem accepts it as it is.
	Command string `json:"command,omitempty"`
	// ID is made of the kind and of the node, disk or function, so it lasts while the texts change.
	ID       string `json:"id,omitempty"`
	Function string `json:"function,omitempty"` // the function that has it, if it is one's
}

// Warnings returns the entries of Attention that are not among the Problems.
func (s *Status) Warnings() []Problem { return s.Attention[min(len(s.Problems), len(s.Attention)):] }

// String returns what is wrong and what to do, in one line.
func (p Problem) String() string { return p.What + "; " + p.Advice }

// CommandLine returns a wakefs command for a POSIX shell, with the arguments quoted as necessary.
func CommandLine(args ...string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:"
	line := "wakefs"
	for _, a := range args {
		if a == "" || strings.Trim(a, plain) != "" {
			a = "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
		}
		line += " " + a
	}
	return line
}
