package state

import (
	"encoding/binary"

	"github.com/wakefs/wakefs/fs"
)

// A key is a one-byte tag followed by fields. Numbers are big-endian so that they sort; names are
// stored verbatim. Each partition has its own database, so keys do not include the partition.
const (
	tagCounters   = 'c' // → counters
	tagInode      = 'i' // ino → inode
	tagEntry      = 'd' // directory, name → entry
	tagBack       = 'b' // ino, directory, name → nothing; back link, only if Nlink > 1
	tagXattr      = 'x' // ino, name → value
	tagExtent     = 'e' // ino, offset → extent
	tagStripe     = 's' // stripe → stripe
	tagDead       = 'D' // stripe → time of death in ns; nothing if an early release wrote it
	tagMissing    = 'M' // stripe → nothing
	tagOrphan     = 'o' // ino → the folders with a token that it was in; see token_within.go
	tagSession    = 'S' // session → session
	tagHeld       = 'h' // session, ino → previous path or nothing; a file open for writing
	tagDone       = 'w' // session, seq modulo window → seq, result
	tagServer     = 'v' // server → server
	tagPG         = 'g' // pg → pg
	tagTrigger    = 't' // name → trigger
	tagStats      = 'u' // name → trigger counters
	tagVersion    = 'r' // name, 0, version → trigger version
	tagSource     = 'R' // name, 0, version → script source
	tagInvocation = 'q' // invocation → pending invocation
	tagLetter     = 'Q' // invocation → dead letter
	tagLine       = 'l' // trigger, 0, invocation → nothing; index of pending invocations
	tagLetters    = 'L' // trigger, 0, invocation → nothing; index of dead letters
	tagSystem     = 'f' // → filesystem ID
	tagNote       = 'n' // name → value
	tagMember     = 'm' // ID → member
	tagSettling   = 'z' // trigger, 0, ino or path → invocation; the debounce index
	tagOutcome    = 'O' // ino → outcomes
	tagSent       = 'E' // ledger, 0, hash of a path → sent; ledger, 1, slot → that hash
	tagFollower   = 'j' // ino, invocation → nothing; index of postponed and announced arrivals
	tagKept       = 'J' // invocation → its copy, if its call has rejected the file or was undone
	tagLetterAt   = 'y' // trigger, 0, path → its newest dead letter that has a descent
	tagWithdrawn  = 'B' // bucket → withdrawal

	// These exist only after history has been started.
	tagBorn     = 'X' // ino, name → TxNum of an xattr, whose value has no room for it
	tagImage    = 'H' // key, 0, TxNum of its death → before-image
	tagFiled    = 'K' // hold, the rest of a before-image's key → nothing
	tagHold     = 'P' // TxNum → snapshot or undo record
	tagPin      = 'p' // ino, hold → pin; for snapshots the ino is allNamed or allAutomatic
	tagReleased = 'T' // hold → the rest of the key under tagFiled at which Trim continues
	tagSnapshot = 'N' // name → slot
	tagSlot     = 'V' // slot → TxNum, name
	tagCall     = 'I' // invocation → its undo record
	tagItem     = 'k' // ID → file or folder in the trash
	tagTrash    = 'Y' // folder's ID, list, name, 0, inverted TxNum → ID
	tagQuota    = 'U' // directory → quota

	// These exist only from format 5 on.
	tagUse     = 'W' // stripe, ino, offset, and for a before-image its death → nothing
	tagFill    = 'F' // pg, live share, stripe → nothing; only for stripes with garbage
	tagCensus  = 'C' // pg, missing shards → census row
	tagUpgrade = 'G' // → the next extent or before-image that Upgrade indexes
	tagRights  = 'Z' // ino → the last rights of a deleted inode
)

// AppliedKey is reserved for the node, which stores the raft index of the last applied entry there.
// This package never reads or writes it.
var AppliedKey = []byte{'a'}

// LastEntryKey is reserved in the same way, for the term and number of that entry.
var LastEntryKey = []byte{'A'}

// NoteKey returns the key under which PutNote stores a value.
func NoteKey(name string) []byte { return keyString(nil, tagNote, name) }

// Incidental reports whether key holds counters, which nearly every Tx updates as a side effect. No
// reader depends on them, so reads need not wait for pending writes to them.
func Incidental(key []byte) bool {
	if len(key) == 0 {
		return false
	}
	return key[0] == tagCounters || key[0] == tagStats || key[0] == tagQuota || key[0] == tagCensus
}

// Rising lists the tags whose keys are allocated in ascending order. See kv.Options.
var Rising = []byte{tagInode, tagStripe, tagOutcome}

// Apart lists the tags that make up most of the data and get their own tables. Their keys are
// ordered by inode or stripe. Before-images would otherwise share tables with the keys that every
// Tx writes, and be compacted with each flush. See kv.Options.
var Apart = []byte{tagEntry, tagExtent, tagInode, tagImage, tagUse, tagOutcome}

// Large lists the tags whose values may have megabytes. A database with a small cache must keep
// them apart, or each lookup that ends near such a value would decompress it again.
var Large = []byte{tagHold}

// Cold lists the tags that are written in bulk and seldom read. See kv.Options.
var Cold = []byte{tagImage, tagFiled, tagHold, tagUse, tagFill}

func key1[T ~uint32 | ~uint64](b []byte, tag byte, n T) []byte {
	return binary.BigEndian.AppendUint64(append(b, tag), uint64(n))
}

func keyName(b []byte, tag byte, ino fs.Ino, name string) []byte {
	return append(key1(b, tag, ino), name...)
}

func keyBack(b []byte, ino, dir fs.Ino, name string) []byte {
	b = key1(b, tagBack, ino)
	return append(binary.BigEndian.AppendUint64(b, uint64(dir)), name...)
}

func keyExtent(b []byte, ino fs.Ino, off int64) []byte {
	return binary.BigEndian.AppendUint64(key1(b, tagExtent, ino), uint64(off))
}

func keyHeld(b []byte, s fs.SessionID, ino fs.Ino) []byte {
	return binary.BigEndian.AppendUint64(key1(b, tagHeld, s), uint64(ino))
}

func keyDone(b []byte, s fs.SessionID, q fs.Seq) []byte {
	return binary.BigEndian.AppendUint16(key1(b, tagDone, s), uint16(q%Window))
}

func keyString(b []byte, tag byte, name string) []byte { return append(append(b, tag), name...) }

func keyVersion(b []byte, tag byte, name, version string) []byte {
	return append(append(keyString(b, tag, name), 0), version...)
}

// settlingKeys returns an invocation's keys in the debounce index: one for its inode, and one for
// its path, because editors replace the file on every save. The two cannot collide: a path starts
// with a slash, and an inode number with a partition number, which is lower.
func settlingKeys(inv *fs.Invocation) [2][]byte {
	prefix := append(keyString(nil, tagSettling, inv.Trigger), 0)
	prefix = prefix[:len(prefix):len(prefix)]
	return [2][]byte{binary.BigEndian.AppendUint64(prefix, uint64(inv.Event.Ino)), append(prefix, inv.Event.Path...)}
}

// ofTrigger returns the tag of the per-trigger index for tagInvocation or tagLetter.
func ofTrigger(tag byte) byte {
	if tag == tagLetter {
		return tagLetters
	}
	return tagLine
}

// keyOf returns the key in the per-trigger index for an invocation stored under tag.
func keyOf(b []byte, tag byte, trigger string, id fs.InvocationID) []byte {
	return binary.BigEndian.AppendUint64(append(keyString(b, ofTrigger(tag), trigger), 0), uint64(id))
}

// lastID returns the invocation ID at the end of a key from keyOf.
func lastID(k []byte) fs.InvocationID {
	if len(k) < 8 {
		return 0
	}
	return fs.InvocationID(binary.BigEndian.Uint64(k[len(k)-8:]))
}

// tagEnd returns the first key after all keys with the tag.
func tagEnd(tag byte) []byte { return []byte{tag + 1} }

// number returns the number that follows the tag in a key that starts like those from key1.
func number(k []byte) uint64 {
	if len(k) < 9 {
		return 0
	}
	return binary.BigEndian.Uint64(k[1:])
}
