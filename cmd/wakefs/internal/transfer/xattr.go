package transfer

import (
	"errors"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// capability is the extended attribute that holds a program's file capabilities.
const capability = "security.capability"

// preserves reports whether an extended attribute is copied. Attributes that users set and those
// that grant permissions are. The rest of security.* holds labels that are local to a machine.
func (c *Copy) preserves(name string) bool {
	if acl.IsName(name) || strings.HasPrefix(name, "user.") {
		return true
	}
	return c.asRoot() && (name == capability || strings.HasPrefix(name, "trusted."))
}

// grantsRights reports whether an attribute is an ACL or a capability. A copy never has one that
// its source lacks.
func grantsRights(name string) bool {
	return acl.IsName(name) || name == capability
}

// noACL reports whether x is a minimal or empty ACL, which is the same as none.
func noACL(x *fs.SetXattr) bool {
	if !acl.IsName(x.Name) {
		return false
	}
	list, err := acl.Parse(x.Value)
	if err != nil {
		return false
	}
	return list == nil || x.Name == acl.Access && list.Minimal()
}

// hasDefault reports whether the attributes include a default ACL.
func hasDefault(list []fs.SetXattr) bool {
	for i := range list {
		if list[i].Name == acl.Default && !noACL(&list[i]) {
			return true
		}
	}
	return false
}

// withACLs adds a minimal ACL for each one missing from list, so that the copy keeps no inherited
// or earlier ACL.
func withACLs(list []fs.SetXattr, mode uint32) []fs.SetXattr {
	has := func(name string) bool {
		for i := range list {
			if list[i].Name == name {
				return true
			}
		}
		return false
	}
	if !has(acl.Access) {
		list = append(list, fs.SetXattr{Name: acl.Access, Value: acl.FromMode(mode).Bytes()})
	}
	if mode&fs.ModeType == fs.ModeDir && !has(acl.Default) {
		list = append(list, fs.SetXattr{Name: acl.Default, Value: acl.List(nil).Bytes()})
	}
	return list
}

// localNames lists the preserved extended attributes of a local file. It needs only one system call
// if there are none.
func (c *Copy) localNames(path string) (names []string, err error) {
	b, err := sized(func(b []byte) (int, error) { return unix.Listxattr(path, b) })
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	if err != nil {
		return nil, &os.PathError{Op: "listxattr", Path: path, Err: err}
	}
	for name := range strings.SplitSeq(string(b), "\x00") {
		if c.preserves(name) {
			names = append(names, name)
		}
	}
	return names, nil
}

// local reads the preserved extended attributes of a local file.
func (c *Copy) local(path string) (list []fs.SetXattr, err error) {
	names, err := c.localNames(path)
	for _, name := range names {
		v, err := sized(func(b []byte) (int, error) { return unix.Getxattr(path, name, b) })
		if errors.Is(err, unix.ENODATA) { // removed in the meantime
			continue
		}
		if err != nil {
			return nil, &os.PathError{Op: "getxattr " + name, Path: path, Err: err}
		}
		list = append(list, fs.SetXattr{Name: name, Value: v})
	}
	return list, err
}

// sized wraps a system call in the style of getxattr: it queries the size, then reads into a buffer
// of that size.
func sized(call func([]byte) (int, error)) ([]byte, error) {
	for {
		n, err := call(nil)
		if err != nil || n == 0 {
			return nil, err
		}
		b := make([]byte, n)
		if n, err = call(b); err != unix.ERANGE { // ERANGE: the value grew in the meantime
			return b[:max(n, 0)], err
		}
	}
}

// stored reads the preserved extended attributes of a wakefs file.
func (g *get) stored(a *fs.Attr) (list []fs.SetXattr, err error) {
	if !a.HasXattr {
		return nil, nil
	}
	names, err := g.Client.Meta().ListXattr(g.ctx, a.Ino)
	for _, name := range names {
		if !g.preserves(name) {
			continue
		}
		v, err := g.Client.Meta().GetXattr(g.ctx, a.Ino, name)
		if fs.KindOf(err) == fs.KindNoAttr { // removed in the meantime
			continue
		}
		if err != nil {
			return nil, err
		}
		list = append(list, fs.SetXattr{Name: name, Value: v})
	}
	return list, err
}

// xattrs gives a local file the extended attributes of its source, and returns the mode to set. If
// the ACL cannot be set, the mode is reduced so that no user gains a permission.
func (g *get) xattrs(a *fs.Attr, dst string) (mode uint32, err error) {
	mode = a.Mode & 0o7777
	list, err := g.stored(a)
	if err != nil {
		return mode, err
	}
	have, err := g.localNames(dst)
	if err != nil {
		return mode, err
	}
	// Setting extended attributes needs write permission, which an ACL may deny even to the owner.
	if len(list)+len(have) > 0 && !g.asRoot() {
		if err := unix.Chmod(dst, mode&0o700|0o600); err != nil {
			return mode, &os.PathError{Op: "chmod", Path: dst, Err: err}
		}
	}

	for _, name := range have {
		if slices.ContainsFunc(list, func(x fs.SetXattr) bool { return x.Name == name }) {
			continue
		}
		if err := unix.Removexattr(dst, name); err != nil && !errors.Is(err, unix.ENODATA) {
			return mode, &os.PathError{Op: "removexattr " + name, Path: dst, Err: err}
		}
	}

	slices.SortStableFunc(list, func(a, b fs.SetXattr) int { // ACLs last
		switch {
		case grantsRights(a.Name) == grantsRights(b.Name):
			return 0
		case grantsRights(a.Name):
			return 1
		}
		return -1
	})
	for _, x := range list {
		switch err := unix.Setxattr(dst, x.Name, x.Value, 0); {
		case errors.Is(err, unix.ENOTSUP), errors.Is(err, unix.EPERM) && !strings.HasPrefix(x.Name, "user."):
			// root in a container may lack the privilege for some
			g.warnOnce.Do(func() {
				g.Warn(dst + ": the destination does not support some ACLs or extended attributes; skipping them")
			})
			if x.Name == acl.Access {
				list, err := acl.Parse(x.Value)
				if err != nil {
					return mode, err
				}
				mode &^= list.Denied()
			}
		case err != nil:
			return mode, &os.PathError{Op: "setxattr " + x.Name, Path: dst, Err: err}
		}
	}
	return mode, nil
}
