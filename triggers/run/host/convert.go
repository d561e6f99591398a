package host

import (
	"errors"
	iofs "io/fs"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// kindErrors maps error kinds to the errors that scripts see. All other kinds are I/O errors.
var kindErrors = map[fs.Kind]error{
	fs.KindNotFound:    iofs.ErrNotExist,
	fs.KindExists:      iofs.ErrExist,
	fs.KindPermission:  iofs.ErrPermission,
	fs.KindAccess:      iofs.ErrPermission,
	fs.KindCrossDevice: iofs.ErrPermission,
	fs.KindInvalid:     iofs.ErrInvalid,
	fs.KindNotEmpty:    wake.ErrNotEmpty,
	fs.KindIsDir:       wake.ErrIsDir,
	fs.KindNotDir:      wake.ErrNotDir,
	fs.KindNoSpace:     wake.ErrNoSpace,
	fs.KindQuota:       wake.ErrQuota,
	fs.KindNameTooLong: wake.ErrNameTooLong,
	fs.KindTooBig:      wake.ErrFileTooLarge,
	fs.KindNoAttr:      wake.ErrNoXattr,
	fs.KindReadOnly:    wake.ErrReadOnly,
	fs.KindLoop:        wake.ErrLoop,
	fs.KindUnsupported: wake.ErrNotSupported,
}

func toScript(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := kindErrors[fs.KindOf(err)]; ok {
		return e
	}
	return errors.Join(wake.ErrIO, err)
}

// The mode bits that Go and Linux store in different positions.
var modeBits = []struct {
	unix uint32
	goes iofs.FileMode
}{
	{fs.ModeSetUID, iofs.ModeSetuid}, {fs.ModeSetGID, iofs.ModeSetgid}, {fs.ModeSticky, iofs.ModeSticky},
}

var typeBits = map[uint32]iofs.FileMode{
	fs.ModeDir: iofs.ModeDir, fs.ModeSymlink: iofs.ModeSymlink, fs.ModeFIFO: iofs.ModeNamedPipe,
	fs.ModeSocket: iofs.ModeSocket,
	fs.ModeBlock:  iofs.ModeDevice, fs.ModeChar: iofs.ModeDevice | iofs.ModeCharDevice,
}

func toMode(m uint32) iofs.FileMode {
	out := iofs.FileMode(m&fs.ModePerm) | typeBits[m&fs.ModeType]
	for _, b := range modeBits {
		if m&b.unix != 0 {
			out |= b.goes
		}
	}
	return out
}

func fromMode(m iofs.FileMode) uint32 {
	out := uint32(m.Perm())
	for _, b := range modeBits {
		if m&b.goes != 0 {
			out |= b.unix
		}
	}
	return out
}

func toAttr(name string, a *fs.Attr) wake.Attr {
	return wake.Attr{
		Name: name, Mode: toMode(a.Mode), Size: a.Size, UID: a.UID, GID: a.GID, Nlink: a.Nlink,
		Ino: uint64(a.Ino), Version: uint64(a.Version), DataVersion: uint64(a.DataVersion),
		ModTime: time.Unix(0, a.Mtime), AccessTime: time.Unix(0, a.Atime), ChangeTime: time.Unix(0, a.Ctime),
	}
}
