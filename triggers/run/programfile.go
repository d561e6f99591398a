package run

import (
	"context"
	"fmt"
	iofs "io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// CheckProgramFile returns an error unless a function of the given user may run a program that is
// kept in the file system. As for a script, nobody else may have been able to put it there. It is
// not part of a version, so it is judged in the transaction of each call.
func CheckProgramFile(ctx context.Context, view fs.Meta, user uint32, program string) error {
	at := "/"
	a, err := view.GetAttr(ctx, fs.RootIno)
	for name := range strings.SplitSeq(program[1:], "/") {
		if err != nil {
			break
		}
		if err := judgeProgramPart(ctx, view, user, at, &a); err != nil {
			return err
		}
		at = path.Join(at, name)
		a, err = view.Lookup(ctx, a.Ino, name)
	}
	switch {
	case fs.KindOf(err) == fs.KindNotFound:
		return fmt.Errorf("%s: %w", at, iofs.ErrNotExist)
	case err != nil:
		return err
	case a.Mode&0o111 == 0:
		return fmt.Errorf("it is not executable; run chmod +x on it: %w", iofs.ErrPermission)
	}
	return judgeProgramPart(ctx, view, user, at, &a)
}

// judgeProgramPart judges a program, or a directory above it.
func judgeProgramPart(ctx context.Context, view fs.Meta, user uint32, at string, a *fs.Attr) error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), iofs.ErrPermission)
	}
	switch {
	case a.Mode&fs.ModeType == fs.ModeSymlink:
		return refuse("%s is a symbolic link; name the program's own path", at)
	case a.UID != 0 && a.UID != user:
		return refuse("%s belongs to user %d, who could so run code as user %d; give it to root", at, a.UID, user)
	case a.IsDir() && script.Within(at, fs.ScriptDir):
		return nil // only root can move another user's file there
	}
	writers, err := registry.WritersOf(ctx, view, a)
	for _, w := range writers {
		switch {
		case w.Tag == acl.Other:
			return refuse("every user may write %s, and so run code as user %d; run chmod o-w on it", at, user)
		case w.ID != 0 && a.UID == 0:
			return refuse("%s belongs to root, but %s may write it; run chmod go-w on it", at, registry.DescribeWriter(w))
		}
	}
	return err
}
