package client

// An arrival decides when a file is announced as complete, which wakes the functions that wait for
// it. The kernel reports each close of a descriptor, and later the release of the last one. Only
// the release proves that the writer has finished, but it is lost if the mount dies first.
//
//	state     reached by                   a close             the last release
//	quiet     an announcement, a failure   nothing             nothing
//	touched   a create, a truncation       holds               announces
//	written   a write                      holds or announces  announces
//
// To hold is to tell the leader that it must announce the file if this session ends. A mount's
// close always holds. Only a client without a kernel, such as a function's, announces at a close:
// its handles have no duplicates.
type arrival struct {
	wrote   bool // bytes were written since the last announcement
	touched bool // the file was created, truncated or renamed since the last announcement
	held    bool // the leader announces the file if this session ends
}

// An arrivalPlan is what one commit does about the arrival.
type arrivalPlan struct {
	announce bool
	hold     bool
	before   arrival
}

// setsHeld reports whether the commit needs fs.Commit.Held, which begins or ends a hold.
func (p arrivalPlan) setsHeld() bool { return p.hold || p.announce && p.before.held }

// isDue reports whether the file has changed since it was last announced.
func (a *arrival) isDue() bool { return a.wrote || a.touched }

func (a *arrival) write() { a.wrote = true }

func (a *arrival) touch() { a.touched = true }

// rename records that the file was renamed or linked while it had a writer. The leader has put off
// that operation's event until the file is announced.
func (a *arrival) rename() {
	a.touched = true
	a.held = true
}

// abandon records that the writes have failed, so that there is nothing to announce.
func (a *arrival) abandon() {
	a.wrote = false
	a.touched = false
}

// restore takes over the state that the previous process has left.
func (a *arrival) restore(unannounced, held bool) {
	a.touched = a.touched || unannounced
	a.held = held
}

// plan decides what a commit does. holds says that a close only holds. closing says that the leader
// has yet to record fs.UseClosing, so that a close must reach it even if the file is held already.
func (a *arrival) plan(o flushOptions, holds, closing bool) arrivalPlan {
	p := arrivalPlan{before: *a}
	if !a.isDue() {
		return p
	}
	closeIsFinal := o.close && a.wrote && !holds
	leaderKnows := a.held && !closing
	p.announce = o.released || closeIsFinal
	p.hold = o.close && !p.announce && !leaderKnows
	return p
}

// begin records that the commit is under way. A write from now on needs another announcement.
func (a *arrival) begin(p arrivalPlan) {
	if !p.announce {
		return
	}
	a.wrote = false
	a.touched = false
}

// fail records that the commit has failed, so that the next one tries again.
func (a *arrival) fail(p arrivalPlan) {
	a.wrote = a.wrote || p.before.wrote
	a.touched = a.touched || p.before.touched
}

// succeed records that the leader has accepted the commit.
func (a *arrival) succeed(p arrivalPlan) {
	if p.setsHeld() {
		a.held = p.hold
	}
}
