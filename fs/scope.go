package fs

import (
	"context"
	"strings"
)

// Scope confines a machine to one folder and one user. Whatever the machine sends, it reads and
// changes only what is inside that folder, as that user could. A file that it has opened there
// stays usable until it is closed. A node takes the Scope from the Member of the connection, and
// never from a request.
type Scope struct {
	Member string // the machine's ID
	Folder Ino
	User   Cred // not root
}

// MaxScopedAlloc limits the numbers in an Alloc of such a machine, so that it cannot use them up.
const MaxScopedAlloc = 4096

// maxScopedName limits the part of a session's name that such a machine chooses, in bytes.
const maxScopedName = 1024

// SessionName returns the name for a session of the machine. The leader takes a mount for the
// successor of an earlier one with the same name, so the machine must not choose all of it.
func (s *Scope) SessionName(chosen string) string {
	return chosen[:min(len(chosen), maxScopedName)] + s.sessionSuffix()
}

// OwnsSession reports whether a session's name comes from SessionName.
func (s *Scope) OwnsSession(name string) bool { return strings.HasSuffix(name, s.sessionSuffix()) }

func (s *Scope) sessionSuffix() string { return " (token " + s.Member + ")" }

// ScopedLink is the Attr.Rdev of a symbolic link that such a machine has made or moved.
// Functions do not follow it, because it could lead them out of the folder.
const ScopedLink = 1

// TokenFolderXattr is a name for Namespace.GetXattr of a directory in the past. If the directory
// has been deleted and has had a token, the value is its former inode number, as from AppendUint.
// Otherwise the error is KindNoAttr. The name has a NUL, so that no program can ask for it.
const TokenFolderXattr = "wakefs.token\x00"

// Confiner is a Meta that can serve a machine with a Scope.
type Confiner interface {
	// Confine returns the session as that machine may use it. Errors: KindStale (it is another's).
	Confine(*Scope) (Meta, error)
}

// StripeProxy is a remote ShardStore whose node reads and stores stripes for a machine with a
// Scope. Such a machine gets no shards, since one can hold the bytes of other files. It shows
// grants instead, which are proofs that a node has issued.
//
// The methods return KindUnavailable if the node does not respond or is busy, and KindOther if it
// has tried and failed. They may be repeated at any node.
type StripeProxy interface {
	// StoreStripe stores 1 to MaxStripe bytes durably, and returns the record for a Commit, with its
	// Grant. Errors: KindNoSpace.
	StoreStripe(ctx context.Context, data []byte) (Stripe, error)
	// ReadStripe fills dst from the start of a striped extent that has a Grant. Errors: KindNotFound
	// (the extent is stale), KindInvalid.
	ReadStripe(ctx context.Context, e *Extent, dst []byte) error
}
