package fs

// MovedXattr is a name for Namespace.GetXattr that no inode stores and no program can name. For a
// folder of the trash, its value is a MovedFolders that has the folder, if its directory has been
// renamed or moved since. For TrashIno it has all such folders.
const MovedXattr = "wakefs.moved\x00"

// MovedFolders is the value of MovedXattr.
type MovedFolders struct {
	// Now maps the path of a folder below the trash to the path that its directory has now.
	Now map[string]string
	// Incomplete is set if the trash is too large to look at all of it.
	Incomplete bool
}

// Append encodes the value.
func (m *MovedFolders) Append(b []byte) []byte {
	b = AppendBool(b, m.Incomplete)
	for kept, now := range m.Now {
		b = AppendBytes(AppendBytes(b, kept), now)
	}
	return b
}

// Decode is the inverse of Append. It takes all that is left of d.
func (m *MovedFolders) Decode(d *Decoder) {
	*m = MovedFolders{Now: map[string]string{}, Incomplete: d.Bool()}
	for len(d.B) > 0 && d.Err == nil {
		kept := d.String()
		m.Now[kept] = d.String()
	}
}
