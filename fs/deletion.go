package fs

// DeletionXattr is a name for Namespace.GetXattr that no inode stores and no program can name. It
// is for an item of the trash whose undo record would only bring it back, as the trash shows
// it. The value has the record's number, its user and the directory, as from AppendUint, and the
// name, as from AppendBytes. The error is KindNoAttr for any other item.
const DeletionXattr = "wakefs.deletion\x00"

// NewestXattr is a name like DeletionXattr, for a folder of the trash. Its value has the paths,
// from the top of the trash, of what was deleted last in the folder and below it. The newest comes
// first, and each is as from AppendBytes. A leader of release 0.10.0 returns KindNoAttr.
const NewestXattr = "wakefs.newest\x00"

// EndingXattr is a name like DeletionXattr, for any inode in the past. Its value is an Ending. A
// leader of release 0.10.0 returns KindNoAttr.
const EndingXattr = "wakefs.ending\x00"

// An Ending is what history knows of the end of a file or directory.
type Ending struct {
	Replaced bool // a file of the same owner has taken its name
	// Job is the same for the items of the trash that one job has deleted, or 0; see FirstJob.
	Job uint64
	// HadQuota says that a directory had a quota. The limits are its last, or both 0 if history has
	// lost them.
	HadQuota           bool
	MaxBytes, MaxFiles int64
}

// Append encodes the ending as a framed record.
func (e *Ending) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendBool(AppendUint(AppendBool(b, e.Replaced), e.Job), e.HadQuota)
		return AppendInt(AppendInt(b, e.MaxBytes), e.MaxFiles)
	})
}

// Decode reads what Append wrote.
func (e *Ending) Decode(d *Decoder) {
	r := d.Record()
	*e = Ending{Replaced: r.Bool(), Job: r.Uint(), HadQuota: r.Bool(), MaxBytes: r.Int(), MaxFiles: r.Int()}
	d.join(&r)
}
