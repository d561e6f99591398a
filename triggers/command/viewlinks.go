package command

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// linkNodePath is called for a name that the Host does not have. Scripts look for node_modules, a
// venv or a model beside themselves. So a path below wake.FilesDir with which a declared path of
// the node ends is a symbolic link to that. For other names it returns nil.
func (v *view) linkNodePath(dir *node, name string) *node {
	relative, isOwn := strings.CutPrefix(path.Join(dir.path(), name), wake.FilesDir+"/")
	i := slices.IndexFunc(v.nodePaths, func(at string) bool { return strings.HasSuffix(at, "/"+relative) })
	if !isOwn || i < 0 {
		return nil
	}

	return v.addLink(dir, name, v.nodePaths[i])
}

// findLinks looks up the links of linkNodePath in a directory, so that its listing has them.
func (v *view) findLinks(dir *node) {
	if !script.Within(dir.path(), wake.FilesDir) {
		return
	}
	for _, at := range v.nodePaths {
		_, _ = v.find(dir, path.Base(at)) // what cannot be looked up is not listed
	}
}
