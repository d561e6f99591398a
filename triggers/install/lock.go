package install

import (
	"encoding/json"

	"github.com/wakefs/wakefs/triggers/script"
)

// A Lock says where the files of an installation came from.
type Lock struct {
	// Source is a sample's name, an absolute path, a git URL without credentials, or a module path.
	Source string `json:"source,omitempty"`
	// Function is the function's name in the source.
	Function string `json:"function,omitempty"`
	Ref      string `json:"ref,omitempty"`    // a tag or branch, or a module's version
	Commit   string `json:"commit,omitempty"` // of a git repository
	SHA256   string `json:"sha256"`           // see Sum
	Label    string `json:"label,omitempty"`  // of the apply that installed it
}

// LockFile returns the name of the lock of the script stem.go.
func LockFile(stem string) string { return stem + ".lock" }

// ParseLock reads a lock file, or returns nil if the text is none.
func ParseLock(text []byte) *Lock {
	l := new(Lock)
	if json.Unmarshal(text, l) != nil || l.SHA256 == "" {
		return nil
	}
	return l
}

// Text returns the content of the lock file.
func (l *Lock) Text() string {
	b, _ := json.MarshalIndent(l, "", "  ") // it cannot fail for strings
	return string(b) + "\n"
}

// Sum returns the hexadecimal SHA-256 of a function's files. It depends neither on the function's
// name, nor on its values or its build.
func Sum(name string, files map[string]string) string { return script.SourceSum(name, files) }
