package fs

// File types, the S_IFMT part of Attr.Mode, as on Linux.
const (
	ModeType    = 0o170000
	ModeFIFO    = 0o010000
	ModeChar    = 0o020000
	ModeDir     = 0o040000
	ModeBlock   = 0o060000
	ModeRegular = 0o100000
	ModeSymlink = 0o120000
	ModeSocket  = 0o140000

	ModeSetUID = 0o4000
	ModeSetGID = 0o2000
	ModeSticky = 0o1000
	ModePerm   = 0o0777
)

// Flags are the stored attributes of chattr(1), with the values of Linux's FS_*_FL.
type Flags uint32

// The flags. Immutable and AppendOnly are enforced for everyone, including root and functions. The
// others are only stored, except that no trash is kept for a file with NoDump, or below a directory
// with it.
const (
	Immutable  Flags = 0x10 // i: neither the inode nor a directory's entries change
	AppendOnly Flags = 0x20 // a: content and directory entries can only be added
	NoDump     Flags = 0x40 // d
	NoAtime    Flags = 0x80 // A

	KnownFlags = Immutable | AppendOnly | NoDump | NoAtime
)

// Limits of names and values, as Linux has them.
const (
	MaxName   = 255       // bytes
	MaxTarget = 4095      // bytes of a symbolic link's target
	MaxXattr  = 64 << 10  // bytes of a value
	MaxSize   = 1<<63 - 1 // bytes of a file
	MaxLinks  = 1 << 31   // names of an inode
)

// Attr is an inode's attributes.
type Attr struct {
	Ino   Ino
	Mode  uint32 // type and permission bits
	Nlink uint32
	UID   uint32
	GID   uint32
	Rdev  uint32
	Size  int64
	Used  int64 // bytes that extents cover; st_blocks is ⌈Used/512⌉

	Atime, Mtime, Ctime, Btime int64 // ns

	// Version grows with every change of the inode: of its attributes, extended
	// attributes, content, or (a directory's) entries.
	Version Version
	// DataVersion is the Version at the last change of the content.
	DataVersion Version
	// Parent is a directory's parent (the root's is the root); for other inodes
	// the directory in which it was last given a name.
	Parent Ino
	// HasXattr reports whether any extended attribute or ACL is set.
	HasXattr bool
	Flags    Flags
	// Now is set for an inode in the past whose own permissions are not all that counts, because
	// they have changed or it has moved. It is the inode's number outside the past, and a caller
	// must ask with AccessXattr.
	Now Ino
	// Digest describes a file's content, as given by Publish. Any change of the content clears it.
	Digest string
	// Implied marks a directory that exists only for the sake of what is in it; see Prune. Moving
	// it, or setting its mode, owner, flags or extended attributes, clears the mark.
	Implied bool
	// Appended marks a file whose last write was made with O_APPEND, as that of a log is.
	Appended bool
	// Writing says that a mount has recorded UseWrite for the file. It is not stored, and only a
	// Speculation's GetAttr sets it.
	Writing bool
}

// IsDir reports whether the inode is a directory.
func (a *Attr) IsDir() bool { return a.Mode&ModeType == ModeDir }

// IsRegular reports whether the inode is a regular file.
func (a *Attr) IsRegular() bool { return a.Mode&ModeType == ModeRegular }

// Append encodes the attributes as a framed record.
func (a *Attr) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, a.Ino)
		b = AppendUint(b, a.Mode)
		b = AppendUint(b, a.Nlink)
		b = AppendUint(b, a.UID)
		b = AppendUint(b, a.GID)
		b = AppendUint(b, a.Rdev)
		b = AppendInt(b, a.Size)
		b = AppendInt(b, a.Used)
		b = AppendInt(b, a.Atime)
		b = AppendInt(b, a.Mtime)
		b = AppendInt(b, a.Ctime)
		b = AppendInt(b, a.Btime)
		b = AppendUint(b, a.Version)
		b = AppendUint(b, a.DataVersion)
		b = AppendUint(b, a.Parent)
		b = AppendBool(b, a.HasXattr)
		written := a.Appended || a.Writing
		object := a.Digest != "" || a.Implied || written
		if a.Flags != 0 || a.Now != 0 || object { // rarely set
			b = AppendUint(b, a.Flags)
		}
		if a.Now != 0 || object {
			b = AppendUint(b, a.Now)
		}
		if object {
			b = AppendBool(AppendBytes(b, a.Digest), a.Implied)
		}
		if written {
			b = AppendBool(AppendBool(b, a.Appended), a.Writing)
		}
		return b
	})
}

// Decode reads what Append wrote.
func (a *Attr) Decode(d *Decoder) {
	r := d.Record()
	*a = Attr{
		Ino: Ino(r.Uint()), Mode: r.Uint32(), Nlink: r.Uint32(), UID: r.Uint32(), GID: r.Uint32(), Rdev: r.Uint32(),
		Size: r.Int(), Used: r.Int(), Atime: r.Int(), Mtime: r.Int(), Ctime: r.Int(), Btime: r.Int(),
		Version: Version(r.Uint()), DataVersion: Version(r.Uint()), Parent: Ino(r.Uint()), HasXattr: r.Bool(),
		Flags: Flags(r.Uint32()), Now: Ino(r.Uint()), Digest: r.String(), Implied: r.Bool(),
		Appended: r.Bool(), Writing: r.Bool(),
	}
	d.join(&r)
}

// join takes over the error of a record's decoder.
func (d *Decoder) join(r *Decoder) {
	if r.Err != nil {
		d.fail(r.Err)
	}
}

// Dirent is a directory entry. Attr always has Ino and the type bits of Mode, and is complete only
// if the method that returns it says so.
type Dirent struct {
	Name string
	Attr Attr
}

// Cred is the caller's identity. It owns what is created, and permissions are checked against it.
type Cred struct {
	UID    uint32
	GID    uint32
	Groups []uint32 // supplementary
	// Process tells the programs of one session apart, so that history knows their scratch files.
	// It is a process ID, a job, UnknownProcess, or 0 in a session of one program.
	Process uint32
}

// UnknownProcess is the Cred.Process of a program that cannot be told from others.
const UnknownProcess = 1<<32 - 1

// A server that makes many Txs for one request of a user gives them one Cred.Process from FirstJob
// on, so that history knows that they belong together. Those numbers are not process IDs.
const FirstJob, Jobs = 1 << 22, 1 << 22

// IsJob reports whether a Cred.Process is that of a server's job.
func IsJob(process uint32) bool { return FirstJob <= process && process < FirstJob+Jobs }

// Member reports whether the identity belongs to the group.
func (c *Cred) Member(gid uint32) bool {
	if c.GID == gid {
		return true
	}
	for _, g := range c.Groups {
		if g == gid {
			return true
		}
	}
	return false
}

// Append encodes the identity as a framed record.
func (c *Cred) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, c.UID)
		b = AppendUint(b, c.GID)
		b = AppendUint(b, uint(len(c.Groups)))
		for _, g := range c.Groups {
			b = AppendUint(b, g)
		}
		if c.Process != 0 {
			b = AppendUint(b, c.Process)
		}
		return b
	})
}

// Decode reads what Append wrote.
func (c *Cred) Decode(d *Decoder) {
	r := d.Record()
	*c = Cred{UID: r.Uint32(), GID: r.Uint32()}
	if n := r.Count(); n > 0 {
		c.Groups = make([]uint32, n)
		for i := range c.Groups {
			c.Groups[i] = r.Uint32()
		}
	}
	c.Process = r.Uint32()
	d.join(&r)
}

// StatFS is a file system's size.
type StatFS struct {
	Capacity uint64 // bytes of user data that fit, after coding
	Free     uint64 // bytes of user data that may still be written
	Inodes   uint64 // in use
}
