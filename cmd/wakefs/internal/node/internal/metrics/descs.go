package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("wakefs_"+name, help, labels, nil)
}

// The metrics that are read during a scrape.
var (
	triggerInfo = desc("trigger_info",
		"Always 1. The labels give a function's state (live, disabled, refused) and version.", "trigger", "state", "version")
	triggerQueued = desc("trigger_events_total", "Events that woke a function.", "trigger")
	triggerDone   = desc("trigger_done_total", "Events that were handled.", "trigger")
	triggerFailed = desc("trigger_failed_attempts_total", "Attempts that failed.", "trigger")
	triggerDead   = desc("trigger_dead_letters",
		"Dead letters: events that failed every attempt and await an operator.", "trigger")
	triggerBacklog = desc("trigger_backlog", "Events that are queued or being handled.", "trigger")
	triggerCalls   = desc("trigger_calls_total",
		"Calls of a function that this node dispatched as the leader, by result.", "trigger", "result")
	triggerCPU = desc("trigger_cpu_seconds_total",
		"CPU time of the calls that this node dispatched as the leader.", "trigger")
	triggerRead = desc("trigger_read_bytes_total",
		"Bytes read by the calls that this node dispatched as the leader.", "trigger")
	triggerWritten = desc("trigger_written_bytes_total",
		"Bytes written by the calls that this node dispatched as the leader.", "trigger")
	triggerOps = desc("trigger_operations_total",
		"File operations of the calls that this node dispatched as the leader.", "trigger")
	triggerConflicts = desc("trigger_conflicts_total",
		"Runs that were repeated because their reads conflicted with another change.", "trigger")
	triggerWall = desc("trigger_call_seconds", "Duration of a function's recent calls. Reported by the leader.",
		"trigger")
	triggerWake = desc("trigger_wake_seconds",
		"Time from an event to its first attempt, for a function's recent calls. Reported by the leader.", "trigger")

	nodeRunning = desc("functions_running", "Function calls running on this node.")
	nodeInodes  = desc("inodes", "Files, directories and other inodes.")
	nodeUsed    = desc("stored_bytes", "Bytes of shards on the disks.")
	nodeFree    = desc("free_bytes", "Free space for user data, in bytes.")
	nodeReady   = desc("ready", "1 if the node is ready, as in /readyz. Most other metrics are present only then.")
	nodeData    = desc("data_free_bytes", "Free bytes on the disk of the data directory, which holds the metadata.")
	nodeStopped = desc("metadata_stopped",
		"1 if this node's metadata replica has stopped until a restart, for example after a disk error.")
	nodeWritesStalled = desc("writes_stalled_seconds",
		"For how long the node's writes have not advanced, or 0 if that is less than 30 s.")
	nodeDeleted = desc("data_deleted",
		"1 if the data directory has been deleted. Its content is lost when the node exits.")
	nodeCopyAge = desc("metadata_copy_seconds",
		"Time since the hourly copy of the metadata to a data disk, or since the node started.")
	nodeFlush = desc("data_flush_seconds",
		"Fsync latency of the disk of the data directory. Every close waits for one fsync.")
	nodeWritable   = desc("writable", "1 if new data can be stored: enough disks are available and have free space.")
	nodeUnreadable = desc("unreadable_stripes",
		"Stripes that are unreadable because too few disks are reachable.")
	nodeLost     = desc("lost_stripes", "Stripes that are permanently lost.")
	nodeDegraded = desc("degraded_stripes", "Stripes with missing shards.")
	nodeSurvives = desc("survivable_failures",
		"How many disks, nodes or zones may fail at once without making more data unreadable.", "domain")
	nodeTarget = desc("target_failures",
		"How many disks, nodes or zones should be able to fail: the setting, as far as the hardware allows.", "domain")
	nodeBelow    = desc("below_target_bytes", "Readable data that survives fewer failures than the target.")
	nodeToMove   = desc("to_move_bytes", "Data that must be moved or rewritten to reach the target.")
	nodeStalled  = desc("protection_stalled", "1 if data cannot be brought to the target for lack of space.")
	tierCapacity = desc("tier_capacity_bytes", "Data that the disks of a class hold, while tiers are in use.", "class")
	tierUsed     = desc("tier_used_bytes", "Data on the disks of a class, while tiers are in use.", "class")
	tierToMove   = desc("tier_to_move_bytes", "Data by which the fast disks are above their mark.")
	tierMoved    = desc("tier_moved_bytes_total", "Data that this node has moved to the bulk disks, as the leader.")
	nodeSpace    = desc("space_bytes",
		"Data before parity, by what needs it: files, snapshots, history or garbage. Reported by the leader.", "use")
	nodeRepaired = desc("repaired_stripes_total", "Stripes repaired by this node.")
	mountSilent  = desc("mount_silent_seconds", "Time since a mount's last heartbeat. Reported by the leader.", "mount")
	mountWaited  = desc("mount_waited_seconds_total",
		"Time that changes have waited for a mount to invalidate its cache. Reported by the leader.", "mount")
	diskScore       = desc("disk_score", "Health score of a disk, 0 to 100.", "disk")
	diskLatency     = desc("disk_latency_seconds", "Moving average of a disk's write latency.", "disk")
	diskFree        = desc("disk_free_bytes", "Free bytes of a disk.", "disk")
	diskFailed      = desc("disk_failed", "1 if a disk has failed.", "disk")
	scrubViolations = desc("metadata_violations",
		"Violations in the metadata that the last scrub or fsck left unrepaired. Reported by the leader.")
	scrubDifferences = desc("metadata_differences_total", "Diverged metadata replicas that this node found as the leader.")
	collectProblem   = desc("collect_error", "The metrics could not be collected.")

	offsiteInfo = desc("offsite_info",
		"Always 1. The label gives the off-site copy's state (on, read-only, locked). Reported by the leader.", "state")
	offsitePointAge = desc("offsite_point_age_seconds", "Age of the newest off-site point. Reported by the leader.")
	offsiteWaiting  = desc("offsite_waiting_seconds",
		"Age of the oldest change that no off-site point has, or 0. Reported by the leader.")
	offsiteInterval     = desc("offsite_interval_seconds", "Interval between off-site points. Reported by the leader.")
	offsiteWaitingBytes = desc("offsite_waiting_bytes",
		"Bytes of the stripes that are not in the off-site bucket. Reported by the leader.")
	offsiteOnly = desc("offsite_only_stripes",
		"Stripes that only the off-site bucket has. They are neither unreadable nor lost. Reported by the leader.")
)
