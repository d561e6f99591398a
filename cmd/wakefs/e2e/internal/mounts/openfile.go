package mounts

import (
	"errors"
	"os"
)

// openFile is a file that a program keeps open, and opens again after an error.
type openFile struct {
	path  string
	flags int
	file  *os.File // nil while it is closed
}

func (o *openFile) open() (err error) {
	if o.file == nil {
		o.file, err = os.OpenFile(o.path, o.flags, 0o600)
	}
	return err
}

func (o *openFile) use(do func(*os.File) error) error {
	if err := o.open(); err != nil {
		return err
	}
	if err := do(o.file); err != nil {
		return errors.Join(err, o.close())
	}
	return nil
}

func (o *openFile) close() error {
	if o.file == nil {
		return nil
	}
	err := o.file.Close()
	o.file = nil
	return err
}
