package triggers

import "github.com/wakefs/wakefs/triggers/dispatch/wait"

type (
	// A Wait says why events are not running, since when, and until when.
	Wait = wait.Wait
	// A WaitReason is the cause of a Wait, with its path and other particulars. Its method Text
	// returns the sentence for a person.
	WaitReason = wait.Reason
	// A WaitCause is what an event waits for, without using up an attempt.
	WaitCause = wait.Cause
)

// The causes. Package internal/wait describes them.
const (
	WaitDisabled       = wait.Disabled
	WaitNoScript       = wait.NoScript
	WaitGrant          = wait.Grant
	WaitOutage         = wait.Outage
	WaitSave           = wait.Save
	WaitFunction       = wait.Function
	WaitServer         = wait.Server
	WaitImage          = wait.Image
	WaitNode           = wait.Node
	WaitCluster        = wait.Cluster
	WaitMetadata       = wait.Metadata
	WaitWorker         = wait.Worker
	WaitScript         = wait.Script
	WaitSpace          = wait.Space
	WaitMissingFile    = wait.MissingFile
	WaitOpenFile       = wait.OpenFile
	WaitUnfinishedFile = wait.UnfinishedFile
	WaitLock           = wait.Lock
	WaitRetry          = wait.Retry
	WaitSettle         = wait.Settle
	WaitRateLimit      = wait.RateLimit
	WaitOrder          = wait.Order
	WaitIdle           = wait.Idle
	WaitBatch          = wait.Batch
	WaitConcurrency    = wait.Concurrency
	WaitSameFiles      = wait.SameFiles
	WaitTurn           = wait.Turn
	WaitOther          = wait.Other
)

// FindWait returns the first Wait with one of the causes, or zero.
func FindWait(list []Wait, causes ...WaitCause) Wait { return wait.Find(list, causes...) }

// WaitFromOlderNode returns the reason behind a sentence from a node of release 0.7.0 or earlier.
func WaitFromOlderNode(sentence string) WaitReason { return wait.FromOlderNode(sentence) }
