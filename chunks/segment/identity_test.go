package segment

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

const (
	ours   = fs.SystemID("0123456789abcdef0123456789abcdef")
	theirs = fs.SystemID("fedcba9876543210fedcba9876543210")
)

// TestSystemID checks that a disk is assigned the file system's ID and keeps it, and that another
// file system refuses the disk without modifying it.
func TestSystemID(t *testing.T) {
	d := disk.NewMem()
	o := small
	s := openStore(t, d, o) // no ID, as in the first release
	put(t, s, 0, 100)
	check(t, s.Close())
	id, err := Inspect(d)
	check(t, err)
	if id.UUID != s.UUID() || id.System != "" || !id.Segments || id.Damaged != nil || id.Foreign != "" || id.Blank() {
		t.Errorf("a disk without a file system: %+v", id)
	}
	for range 2 {
		o.System = ours
		s = openStore(t, d, o)
		wantShard(t, s, 0, 100)
		check(t, s.Close())
		if now, err := Inspect(d); err != nil || now.System != ours || now.UUID != id.UUID {
			t.Errorf("it became %+v, %v", now, err)
		}
	}
	o.System = theirs
	_, err = Open(d, o)
	wantKind(t, err, fs.KindInvalid)
	for _, part := range []fs.SystemID{ours, theirs} {
		if !bytes.Contains([]byte(err.Error()), []byte(part)) {
			t.Errorf("%q does not name %s", err, part)
		}
	}
	s = openStore(t, d, small)
	wantShard(t, s, 0, 100)
	check(t, s.Close())
}

// TestFormatIsRebuilt checks that a corrupt format.json is rebuilt with the UUID from the segments.
func TestFormatIsRebuilt(t *testing.T) {
	o := small
	o.System = ours
	d := disk.NewMem()
	s := openStore(t, d, o)
	put(t, s, 0, 100)
	check(t, s.Close())
	good, err := disk.ReadFile(d, formatFile, 1000)
	check(t, err)
	for _, c := range []struct {
		name   string
		damage func(*disk.Faulty)
	}{
		{"empty", func(*disk.Faulty) { check(t, disk.WriteFile(d, formatFile, nil)) }},
		{"missing", func(*disk.Faulty) { check(t, d.Remove(formatFile)) }},
		{"one bit", func(*disk.Faulty) {
			check(t, disk.WriteFile(d, formatFile, bytes.Replace(good, []byte("uuid"), []byte("tuid"), 1)))
		}},
		{
			"unreadable", func(f *disk.Faulty) {
				f.Add(disk.Fault{Op: disk.OpRead, Path: formatFile, Err: syscall.EIO, Count: 1})
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := disk.NewFaulty(d)
			c.damage(f)
			again := openStore(t, f, o)
			defer func() { check(t, again.Close()) }()
			if again.UUID() != s.UUID() {
				t.Errorf("the server's UUID changed")
			}
			wantShard(t, again, 0, 100)
			if b, err := disk.ReadFile(d, formatFile, 1000); err != nil || !bytes.Equal(b, good) {
				t.Errorf("the format file is %s, %v", b, err)
			}
		})
	}
	// Without segments, the UUID comes from the options.
	d = disk.NewMem()
	check(t, disk.WriteFile(d, formatFile, nil))
	o.UUID = s.UUID()
	again := openStore(t, d, o)
	if again.UUID() != s.UUID() {
		t.Error("the UUID from the options was not used")
	}
	check(t, again.Close())
}

// TestWipe checks that Wipe removes the store and nothing else.
func TestWipe(t *testing.T) {
	d := disk.NewMem()
	s := openStore(t, d, small)
	put(t, s, 0, 100)
	check(t, d.MkdirAll(CopiesDir+"/x"))
	check(t, disk.WriteFile(d, "letter.txt", []byte("dear")))
	wantKind(t, Wipe(d), fs.KindWouldBlock)
	check(t, s.Close())
	check(t, Wipe(d))
	id, err := Inspect(d)
	check(t, err)
	if !id.Blank() || id.Foreign != "letter.txt" {
		t.Errorf("after the wipe: %+v", id)
	}
	if list, err := d.ReadDir("."); err != nil || len(list) > 2 { // the lock file stays
		t.Errorf("left: %v, %v", list, err)
	}
}
