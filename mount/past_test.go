package mount

import (
	"encoding/binary"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

func TestPermitted(t *testing.T) {
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][3]uint32{
		{0x01, 6, 0}, {aclUser, 4, 11}, {aclUser, 0, 12}, {aclOwnGroup, 0, 0}, {aclGroup, 5, 21}, {0x10, 4, 0}, {0x20, 4, 0},
	} {
		acl = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(acl, e[0]|e[1]<<16), e[2])
	}
	for _, c := range []struct {
		what   string
		mode   uint32
		acl    []byte
		uid    uint32
		groups []uint32
		want   uint32
		ok     bool
	}{
		{"the owner", 0o400, nil, 10, nil, unix.R_OK, true},
		{"the owner has only the owner's bits", 0o044, nil, 10, []uint32{20}, unix.R_OK, false},
		{"the group", 0o040, nil, 11, []uint32{5, 20}, unix.R_OK, true},
		{"the group has only the group's bits", 0o004, nil, 11, []uint32{20}, unix.R_OK, false},
		{"others", 0o661, nil, 11, nil, unix.X_OK, true},
		{"others may not read", 0o661, nil, 11, nil, unix.R_OK, false},
		{"a named user", 0o640, acl, 11, nil, unix.R_OK, true},
		{"an excluded user", 0o644, acl, 12, []uint32{21}, unix.R_OK, false},
		{"one of two groups", 0o640, acl, 13, []uint32{20, 21}, unix.R_OK, true},
		{"an excluded group", 0o644, acl, 13, []uint32{20}, unix.R_OK, false},
		{"the mask", 0o640, acl, 13, []uint32{21}, unix.X_OK, false},
		{"others beside an ACL", 0o644, acl, 13, nil, unix.R_OK, true},
	} {
		a := &fs.Attr{Mode: fs.ModeRegular | c.mode, UID: 10, GID: 20}
		if ok := (caller{uid: c.uid, groups: c.groups}).permitted(a, c.acl, c.want); ok != c.ok {
			t.Errorf("%s: %v", c.what, ok)
		}
	}
}
