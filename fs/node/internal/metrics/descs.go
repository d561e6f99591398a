package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("wakefs_"+name, help, labels, nil)
}

// The metrics that are read during a scrape.
var (
	triggerInfo      = desc("trigger_info", "A function: 1, with its state (live, disabled, refused) and version.", "trigger", "state", "version")
	triggerQueued    = desc("trigger_events_total", "Events that woke a function.", "trigger")
	triggerDone      = desc("trigger_done_total", "Events that were handled.", "trigger")
	triggerFailed    = desc("trigger_failed_attempts_total", "Attempts that failed.", "trigger")
	triggerDead      = desc("trigger_dead_letters", "Events that were given up and wait for somebody.", "trigger")
	triggerBacklog   = desc("trigger_backlog", "Events that wait or are being handled.", "trigger")
	triggerCalls     = desc("trigger_calls_total", "Calls of a function since this node leads, by result.", "trigger", "result")
	triggerCPU       = desc("trigger_cpu_seconds_total", "Processor time of a function's calls since this node leads.", "trigger")
	triggerRead      = desc("trigger_read_bytes_total", "Bytes that a function read since this node leads.", "trigger")
	triggerWritten   = desc("trigger_written_bytes_total", "Bytes that a function wrote since this node leads.", "trigger")
	triggerOps       = desc("trigger_operations_total", "File operations of a function since this node leads.", "trigger")
	triggerConflicts = desc("trigger_conflicts_total", "Runs repeated because what they had read was changed meanwhile.", "trigger")
	triggerWall      = desc("trigger_call_seconds", "Duration of a function's last calls since this node leads.", "trigger")
	triggerWake      = desc("trigger_wake_seconds", "Time from an event to its first attempt, of a function's last calls since this node leads.", "trigger")

	nodeRunning      = desc("functions_running", "Calls of functions that run on this node.")
	nodeInodes       = desc("inodes", "Files, directories and other inodes.")
	nodeUsed         = desc("stored_bytes", "Bytes of shards on the disks.")
	nodeFree         = desc("free_bytes", "Bytes of user data that there is room for.")
	nodeReady        = desc("ready", "1 if the node is of use now, as /readyz says. Most other figures are there only then.")
	nodeData         = desc("data_free_bytes", "Free bytes on the disk of the data directory, which has the metadata.")
	nodeStopped      = desc("metadata_stopped", "1 if this node has no part in the metadata any more until it is started again, as after an error of its disk.")
	nodeDeleted      = desc("data_deleted", "1 if somebody has deleted the data directory: all is lost when the node ends.")
	nodeCopyAge      = desc("metadata_copy_seconds", "Time since the metadata was last copied to a data disk, or since the node started. It is copied each hour.")
	nodeFlush        = desc("data_flush_seconds", "Time that the disk of the data directory takes for a flush, for which each close waits.")
	nodeWritable     = desc("writable", "1 if new data can be stored: enough disks are there, and have room.")
	nodeUnreadable   = desc("unreadable_stripes", "Stripes of which too few disks are there, so that their files cannot be read. Those beyond the first thousands are not counted.")
	nodeLost         = desc("lost_stripes", "Stripes that are lost for good. Those beyond the first thousands are not counted.")
	nodeDegraded     = desc("degraded_stripes", "Stripes with missing shards.")
	nodeRepaired     = desc("repaired_stripes_total", "Stripes repaired by this node.")
	mountSilent      = desc("mount_silent_seconds", "Time since a mount was last heard of. On the node that leads.", "mount")
	mountWaited      = desc("mount_waited_seconds_total", "Time that changes have waited for a mount to forget what it had kept. On the node that leads.", "mount")
	diskScore        = desc("disk_score", "How well a disk does, 0 to 100.", "disk")
	diskLatency      = desc("disk_latency_seconds", "Time that a disk takes for a write, on average over the last ones.", "disk")
	diskFree         = desc("disk_free_bytes", "Free bytes of a disk.", "disk")
	diskFailed       = desc("disk_failed", "1 if a disk has failed.", "disk")
	scrubViolations  = desc("metadata_violations", "Faults in the metadata that the last scrub or fsck left. On the node that leads.")
	scrubDifferences = desc("metadata_differences_total", "Times that this node, as the leader, found a node whose metadata differed from the others'.")
	collectProblem   = desc("collect_error", "The node could not be asked.")
)
