package fs

// DeletionXattr is a name for Namespace.GetXattr that no inode stores and no program can name. It
// is for an item of the trash whose undo record would only bring it back, as the trash shows
// it. The value has the record's number, its user and the directory, as from AppendUint, and the
// name, as from AppendBytes. The error is KindNoAttr for any other item.
const DeletionXattr = "wakefs.deletion\x00"
