package testkit

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// RemoveInUse removes a file, or a directory in which a running store or node may create files.
// os.RemoveAll fails if a file appears after it has listed the directory, so this goes on with what
// is left. Any other error fails the test.
func RemoveInUse(t testing.TB, path string) {
	t.Helper()
	Eventually(t, path+" is removed", func() error {
		err := os.RemoveAll(path)
		if err != nil && !errors.Is(err, syscall.ENOTEMPTY) {
			t.Fatal(err)
		}
		return err
	})
}
