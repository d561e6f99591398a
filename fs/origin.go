package fs

// OriginXattr is a name for Namespace.GetXattr that no inode stores and no program can name. Its
// value is the file's encoded Origin. The path in an Origin may lie anywhere, so only a session
// that may read everything gets the value; for a Speculation or a confined session, and from a
// leader of release 0.10.0, the error is KindNoAttr.
const OriginXattr = "wakefs.origin\x00"
