package wire

import "github.com/wakefs/wakefs/fs"

// The methods by which a program's use of files shows. An idle mount calls none of them.
var (
	fileMethods = [methodEnd]bool{
		mLookup: true, mGetAttr: true, mReadDir: true, mNames: true, mReadlink: true, mGetXattr: true, mListXattr: true,
		mExtents: true, mPropose: true,
	}
	dataMethods = [methodEnd]bool{
		mShardGet: true, mShardPut: true, mStripePut: true, mStripeRead: true, mStripeStore: true,
	}
)

// A Foreground learns of the requests that are made for users, so that other work can yield to
// them. Its methods must be fast, and safe for concurrent use.
type Foreground interface {
	// NoteSession is called for a request about files, with the name of its session.
	NoteSession(name string)
	// NoteUser is called for a request for data from a machine that only mounts. Those of nodes
	// have no session, and may as well be for a function or a repair.
	NoteUser()
}

// noteDataRequest reports a permitted request to the Foreground, if it is a mount's for data.
func (s *Server) noteDataRequest(role Role, m method) {
	if s.opts.Foreground != nil && role != Owner && dataMethods[m] {
		s.opts.Foreground.NoteUser()
	}
}

// noteFileRequest reports a session's request to the Foreground, if it is about files.
func (s *Server) noteFileRequest(session fs.Meta, m method) {
	if s.opts.Foreground == nil || !fileMethods[m] {
		return
	}
	if named, ok := session.(interface{ SessionName() string }); ok {
		s.opts.Foreground.NoteSession(named.SessionName())
	}
}
