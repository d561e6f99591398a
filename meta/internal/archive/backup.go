package archive

import (
	"bufio"
	"context"
	"encoding/json"
	"io"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

// WriteBackup writes the checkpoint as a backup: a line of JSON (a copyRecord without Files),
// followed by the store as a raftsnap stream.
func (c *Checkpoint) WriteBackup(ctx context.Context, w io.Writer) error {
	files, _, err := raftsnap.ListFiles(c.Disk, c.Dir)
	if err != nil {
		return err
	}
	b, err := json.Marshal(copyRecord{Format: copyFormat, Version: raftsnap.Newest, Copy: c.Copy})
	if err != nil {
		return err
	}
	w = contextWriter{ctx, w}
	if _, err := w.Write(append(b, '\n')); err != nil {
		return err
	}
	return raftsnap.WriteStream(w, files, c.Applied, raftsnap.Newest)
}

// RestoreBackup creates a metadata directory from the output of WriteBackup. Errors: KindExists,
// KindCorrupt, KindUnsupported (the backup is from a newer release).
func RestoreBackup(dir string, r io.Reader) (Copy, error) {
	var rec copyRecord
	b := bufio.NewReaderSize(r, 1<<20)
	line, err := b.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, &rec)
	}
	if err != nil || rec.Format != copyFormat {
		return Copy{}, fs.Errorf("restore metadata", fs.KindCorrupt, "", "this is not a wakefs metadata backup")
	}
	if err := rec.check(); err != nil {
		return Copy{}, err
	}
	return rec.Copy, install(dir, &rec, func(w io.Writer) error {
		_, err := io.Copy(w, b)
		return err
	})
}

type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (c contextWriter) Write(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}
