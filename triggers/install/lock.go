package install

import (
	"encoding/json"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
)

// LockFile returns the name of the lock of the script stem.go.
func LockFile(stem string) string { return stem + ".lock" }

// ParseLock reads a lock file, or returns nil if the text is none.
func ParseLock(text []byte) *funcapi.Lock {
	l := new(funcapi.Lock)
	if json.Unmarshal(text, l) != nil || l.SHA256 == "" {
		return nil
	}
	return l
}

// Sum returns the hexadecimal SHA-256 of a function's files. It depends neither on the function's
// name, nor on its values or its build.
func Sum(name string, files map[string]string) string { return script.SourceSum(name, files) }
