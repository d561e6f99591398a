package command

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Libraries read their settings while a warm parent imports them, from the script's folder and its
// home. Calls and users change those. So the view notes what the parent has found there, each later
// call looks at the same names, and the parent starts again if one differs.

// maxSightings limits those of one call. The parent's come first.
const maxSightings = 500

// A sighting is what a process has found at a path in the two folders of a command line.
type sighting struct {
	pid      uint32
	route    []string // the names that lead there from the root
	isListed bool     // it has listed that directory, and not only looked it up
	found    string   // see appearance
}

// noteSighted records a lookup, whose result n may be nil.
func (v *view) noteSighted(pid uint32, dir *node, name string, n *node) {
	if v.isSighting(dir, name) {
		v.sightings = append(v.sightings, sighting{pid: pid, route: dir.routeTo(name), found: appearance(n)})
	}
}

// noteSightedList records the listing of a directory with settings. Python lists the others in its
// search for modules, and they change with each file that a call adds.
func (v *view) noteSightedList(pid uint32, n *node) {
	if len(n.names) == 0 || !v.isSighting(n.names[0].dir, n.names[0].name) {
		return
	}

	dir, name := n.names[0].dir, n.names[0].name
	if strings.Contains(v.typed.Label(dir.seenAs(name)), "/.") {
		v.sightings = append(v.sightings, sighting{pid: pid, route: dir.routeTo(name), isListed: true, found: v.upperNames(n)})
	}
}

func (v *view) isSighting(dir *node, name string) bool {
	if v.typed == nil || !v.typed.wantsWarm || len(v.sightings) == maxSightings {
		return false
	}
	label := v.typed.Label(dir.seenAs(name))
	return label != "" && !isCache(label)
}

func (n *node) routeTo(name string) []string {
	if len(n.names) == 0 {
		return []string{name}
	}
	return append(n.names[0].dir.routeTo(n.names[0].name), name)
}

// appearance returns a text that differs if a name has got another content. n may be nil.
func appearance(n *node) string {
	switch {
	case n == nil:
		return "missing"
	case n.mountPoint:
		return n.target
	case n.attr.Mode.IsDir():
		return "directory"
	case n.lowerEntry() != nil: // a sandbox serves one version
		return "own"
	}
	return fmt.Sprint(n.attr.Size, n.attr.ModTime.UnixNano(), n.attr.ChangeTime.UnixNano())
}

// upperNames returns the names that calls and users have added to a directory.
func (v *view) upperNames(dir *node) string {
	attrs, _ := v.call.Host.ReadDir(v.layers.Upper(dir.path()), "", pageSize) // it need not exist
	var names []string
	for _, a := range attrs {
		names = append(names, a.Name)
	}
	return path.Join(names...)
}

// sightingsOf returns those of one process.
func (v *view) sightingsOf(pid int) []sighting {
	return slices.DeleteFunc(slices.Clone(v.sightings), func(s sighting) bool { return int(s.pid) != pid })
}

// differsFrom reports whether a parent would find anything else in this view than it once has.
func (v *view) differsFrom(sightings []sighting) bool {
	v.call.Lock.Lock()
	defer v.call.Lock.Unlock()
	return slices.ContainsFunc(sightings, func(s sighting) bool {
		n, err := v.follow(s.route)
		if err == nil && n != nil && s.isListed {
			return v.upperNames(n) != s.found
		}
		return err != nil || appearance(n) != s.found
	})
}

// follow returns the node to which some names lead from the root, or nil.
func (v *view) follow(route []string) (n *node, err error) {
	n = v.root()
	for _, name := range route {
		if n == nil || !n.attr.Mode.IsDir() {
			return nil, nil
		}
		if n, err = v.find(n, name); err != nil {
			return nil, err
		}
	}
	return n, nil
}
