package wire

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// MaxFrame is the maximum size of a frame's message and bulk data together, in bytes.
const MaxFrame = 16 << 20

// maxMessage is the maximum payload of a call. It leaves room in the frame for the other fields.
const maxMessage = MaxFrame - 64<<10

// Class is the kind of service that a connection carries.
type Class uint8

// The classes of service.
const (
	Metadata Class = 1 + iota
	Bulk
	Administration
	Raft // between raft members; unframed after the preamble, see RaftLayer
	classEnd
)

func (c Class) String() string {
	switch c {
	case Metadata:
		return "metadata"
	case Bulk:
		return "bulk"
	case Administration:
		return "administration"
	case Raft:
		return "raft"
	}
	return fmt.Sprintf("class %d", uint8(c))
}

// Magic starts every connection. A port that also serves other protocols recognizes this one by it,
// and passes the connection to Server.ServeConn with these bytes unread.
const Magic = "wake"

// version covers the preamble and the frame format. Adding fields to messages does not change it.
const version = 1

const preambleLen = 8

// status is the server's response to a preamble.
type status uint8

const (
	statusOK      status = iota
	statusVersion        // of the protocol, or the release
	statusClass
	statusFull
	statusRole
)

type preamble struct {
	version uint8
	class   Class
	status  status
	release Release // of the sender
}

func (p preamble) bytes() [preambleLen]byte {
	var b [preambleLen]byte
	copy(b[:], Magic)
	b[4], b[5], b[6] = p.version, uint8(p.class), uint8(p.status)
	b[7] = uint8(p.release)
	return b
}

func parsePreamble(b [preambleLen]byte) (preamble, error) {
	if string(b[:len(Magic)]) != Magic {
		return preamble{}, errors.New("the peer does not speak the wakefs protocol")
	}
	release := cmp.Or(Release(b[7]), silentRelease)
	return preamble{version: b[4], class: Class(b[5]), status: status(b[6]), release: release}, nil
}

// refusal returns the reason why a server's response ends the connection, or nil.
func (p preamble) refusal() error {
	if err := checkReleases(p.release, ThisRelease()); err != nil {
		return err
	}
	switch p.status {
	case statusOK:
		return nil
	case statusVersion:
		return fmt.Errorf("the peer speaks protocol version %d, this program version %d; run the same release on both",
			p.version, version)
	case statusClass:
		return fmt.Errorf("the peer does not serve %v", p.class)
	case statusFull:
		return errors.New("the peer has too many connections; try again later")
	case statusRole:
		return errors.New("the peer accepts raft connections only from a node of the cluster")
	}
	return fmt.Errorf("the peer refused the connection with status %d", p.status)
}

// flags of a frame.
type flags uint8

const (
	flagReply  flags = 1 << iota // a reply from the server
	flagError                    // the reply is an error
	flagMore                     // more replies to the same call follow
	flagCancel                   // the caller has given up
	flagPing                     // the peer replies with flagPing|flagReply
)

const headerLen = 24

type header struct {
	msg, bulk uint32 // bytes
	stream    uint32
	method    method
	flags     flags
	timeout   time.Duration // the caller's remaining timeout; 0 means none
}

func (h header) put(b []byte) {
	_ = b[headerLen-1]
	binary.LittleEndian.PutUint32(b[0:], h.msg)
	binary.LittleEndian.PutUint32(b[4:], h.bulk)
	binary.LittleEndian.PutUint32(b[8:], h.stream)
	binary.LittleEndian.PutUint16(b[12:], uint16(h.method))
	b[14], b[15] = uint8(h.flags), 0
	binary.LittleEndian.PutUint64(b[16:], uint64(h.timeout))
}

// parseHeader parses and validates headerLen bytes from an untrusted peer.
func parseHeader(b []byte) (header, error) {
	_ = b[headerLen-1]
	h := header{
		msg:     binary.LittleEndian.Uint32(b[0:]),
		bulk:    binary.LittleEndian.Uint32(b[4:]),
		stream:  binary.LittleEndian.Uint32(b[8:]),
		method:  method(binary.LittleEndian.Uint16(b[12:])),
		flags:   flags(b[14]),
		timeout: time.Duration(binary.LittleEndian.Uint64(b[16:])),
	}
	if uint64(h.msg)+uint64(h.bulk) > MaxFrame {
		return header{}, fmt.Errorf("a frame of %d bytes exceeds the limit of %d", uint64(h.msg)+uint64(h.bulk), MaxFrame)
	}
	if h.timeout < 0 {
		return header{}, errors.New("a frame has a negative timeout")
	}
	return h, nil
}

// method identifies a remote procedure. The numbers are part of the protocol: only append.
type method uint16

const (
	_ method = iota

	// Bulk. Messages begin with the ServerID.
	mShardPut
	mShardGet
	mShardDelete
	mShardList
	mShardVerify
	mShardStatus

	// Administration.
	mAdminCall
	mAdminStream

	// Metadata. Messages begin with the SessionID, token and view number, except for OpenSession.
	mOpenSession
	mCloseSession
	mPropose
	mSync
	mKeepAlive
	mLock
	mTestLock
	mChanges
	mLookup
	mGetAttr
	mReadDir
	mReadlink
	mGetXattr
	mListXattr
	mExtents
	mPath
	mStatFS
	mTriggers
	mTriggerVersions
	mTriggerSource
	mWaiting
	mDeadLetters
	mInvocation
	mReportStatus
	mClusterMap
	mStripes
	mStripe
	mInodes
	mMetaStatus
	mSpeculate
	mSpeculationTx
	mNames
	mMembers
	mRecalls
	mNote
	mLease
	mMisplaced
	mWalk
	mKeys
	mUpdateDelegations
	mRecalledDelegations

	// Bulk, for the node as a whole.
	mStripePut
	mStripeStore
	mStripeRead
	mStripeHash

	// For a session again, since a method keeps its number.
	mRepetition
	mAwaited

	methodEnd
)
