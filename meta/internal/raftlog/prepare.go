package raftlog

import (
	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// prepare commits the entries of Host.Prepare, one at a time, and reports whether the host can then
// serve the term. Otherwise the term is over for this node, or the host has stopped.
func (l *Log) prepare(term uint64) bool {
	for {
		data, err := l.host.Prepare(term)
		if err == nil && data == nil {
			return true
		}
		if err == nil {
			err = l.commitPrepared(term, data)
		}
		if err != nil {
			l.abandon(term, err)
			return false
		}
	}
}

// commitPrepared returns once an entry is applied. Errors: KindNoSpace, KindUnavailable.
func (l *Log) commitPrepared(term uint64, data []byte) error {
	select {
	case done := <-l.transfers: // a node that stops must not wait for all entries
		done <- l.transfer()
	default:
	}
	for l.full.Load() {
		if !l.AwaitReclaim(l.ctx) {
			return errNoRoomToPrepare
		}
	}
	err := l.await(l.raft.ApplyLog(raft.Log{Data: data, Extensions: commitMark(l.host.Applied())}, 0))
	if err == nil {
		err = l.applyError()
	}
	if err == nil && l.raft.CurrentTerm() != term { // the host has skipped the entry
		err = ErrLeaderChanged
	}
	if err != nil {
		return fs.E("prepare", fs.KindUnavailable, l.cfg.Name, err)
	}
	return nil
}

var errNoRoomToPrepare = fs.Errorf("", fs.KindNoSpace, "",
	"the metadata disk is too full to raise the metadata's format; free space on it, and the raise resumes")

// abandon ends a term that the host cannot serve.
func (l *Log) abandon(term uint64, cause error) {
	switch kind := fs.KindOf(cause); {
	case kind == fs.KindUnavailable || kind == fs.KindCanceled || l.ctx.Err() != nil:
		l.cfg.Logger.Info("elected, but cannot serve this term; stepping down", "term", term, "err", cause)
		l.gate.StepDown(term)
	case kind == fs.KindNoSpace && !l.SoleVoter(): // the others need its vote, and may have room
		l.cfg.Logger.Error("another node must lead", "err", cause, "transfer", l.transfer())
	default:
		l.host.Fail(cause)
	}
}
