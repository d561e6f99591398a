package fs

// OriginXattr begins a name for Namespace.GetXattr that no inode stores and no program can name.
// The name of a function follows. The value is the file's encoded Origin or, if that function has
// moved the file out of its rules, an Origin with the path at which the file had arrived.
//
// That path may lie anywhere, so only a session that may read everything gets the value. For a
// Speculation or a confined session, and from a leader of release 0.10.0, the error is KindNoAttr.
const OriginXattr = "wakefs.origin\x00"
