package fs

import "math"

// Quota is a directory's limits, and the usage below it. An inode counts once, with its Attr.Used,
// if any of its names is below the directory; before metadata format 5, if the one in Attr.Parent
// is. Orphans and history do not count.
type Quota struct {
	Dir                Ino
	MaxBytes, MaxFiles int64 // 0: no limit
	Bytes, Files       int64
	// Counting is the snapshot whose usage has yet to be added, or 0; see SetQuota.
	Counting TxNum
}

// QuotaXattr is a name for Namespace.GetXattr that no inode stores. Its value is the encoded quotas
// that limit what is written to a file or created in a directory, the nearest first. The error is
// KindNoAttr if the whole file system has no quota.
//
// A client need not ask before it has seen a Create, SetAttr or Commit whose OpResult.ID2 is
// HasQuotas.
const QuotaXattr = "wakefs.quotas"

// HasQuotas is the OpResult.ID2 of Create, SetAttr and Commit in a file system with quotas.
const HasQuotas = 1

// BytesLeft returns how many bytes may be added, or math.MaxInt64 if there is no limit.
func (q *Quota) BytesLeft() int64 { return quotaLeft(q.MaxBytes, q.Bytes) }

// FilesLeft returns how many inodes may be added, or math.MaxInt64 if there is no limit.
func (q *Quota) FilesLeft() int64 { return quotaLeft(q.MaxFiles, q.Files) }

func quotaLeft(limit, used int64) int64 {
	if limit == 0 {
		return math.MaxInt64
	}
	return max(limit-max(used, 0), 0) // the usage may be negative while it is being counted
}

// Append encodes the quota as a framed record.
func (q *Quota) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendInt(AppendInt(AppendUint(b, q.Dir), q.MaxBytes), q.MaxFiles)
		return AppendUint(AppendInt(AppendInt(b, q.Bytes), q.Files), q.Counting)
	})
}

// Decode reads what Append wrote.
func (q *Quota) Decode(d *Decoder) {
	r := d.Record()
	*q = Quota{Ino(r.Uint()), r.Int(), r.Int(), r.Int(), r.Int(), TxNum(r.Uint())}
	d.join(&r)
}
