package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// readSmallFile returns a text file in UTF-8, even if an editor has added a byte order mark.
func readSmallFile(name string) ([]byte, error) {
	const limit = 1 << 20
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(f, unicode.BOMOverride(transform.Nop)), limit+1))
	if len(text) > limit {
		return nil, fmt.Errorf("%s is larger than 1 MiB; is it the right file?", name)
	}
	return text, err
}

func loadRecovery(name string) (r admin.Recovery, err error) {
	text, err := readSmallFile(name)
	if err != nil {
		return r, fmt.Errorf("cannot read the recovery file: %w", err)
	}
	err = json.Unmarshal(text, &r)
	if r.Format > admin.RecoveryFormat {
		return r, fmt.Errorf("%s is the recovery file of a newer release; use that release", name)
	}
	if err != nil || r.Format == 0 || r.URL == "" || len(r.Key) == 0 {
		return r, fmt.Errorf("%s is not an intact recovery file; give the one that `wakefs offsite set` has written", name)
	}
	return r, nil
}

// isRecoveryFile reads only a regular file, so that it takes nothing out of a pipe.
func isRecoveryFile(name string) bool {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	_, err := loadRecovery(name)
	return err == nil
}

// writeRecovery replaces a file atomically and durably. Only its owner can read it.
func writeRecovery(name string, r *admin.Recovery) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot write the recovery file %s, so nothing was changed: %w", name, err)
		}
	}()
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	f, err := os.CreateTemp(dir.Name(), ".recovery-")
	if err != nil {
		return err
	}
	encoder := json.NewEncoder(f)
	encoder.SetIndent("", "  ")
	err = errors.Join(encoder.Encode(r), f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return dir.Sync()
}
