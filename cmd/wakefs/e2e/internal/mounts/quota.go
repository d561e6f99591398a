package mounts

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// The directory Limited, in the root, must have a quota of QuotaSize bytes. The remote mount must
// have WriteBuffers bytes of buffers.
const (
	Limited      = "limited"
	QuotaSize    = 2 * WriteBuffers
	WriteBuffers = 16 << 20
)

// quota is a write to an unlimited directory, while the mount's buffers are full of data that a
// quota refuses. It moves a lot of data, so it is done only once.
var quota = workload{
	name: "beside a full quota",
	runs: func(_ *Config, mount int) bool { return mount == Remote },
}

// OverrunQuota runs the workload quota.
func (a *Agent) OverrunQuota(None, *None) error {
	if !quota.runsOn(a.config, a.mount) {
		return nil
	}
	here := a.config.Mounts[a.mount]
	there := a.config.Mounts[0]
	data := make([]byte, QuotaSize)
	rand.Read(data)
	if err := os.WriteFile(filepath.Join(there, "filler"), data, 0o644); err != nil {
		return err
	}
	var streams []*os.File
	for i := range 8 {
		f, err := os.Create(filepath.Join(here, Limited, fmt.Sprint("stream", i)))
		if err != nil {
			return err
		}
		defer f.Close() // the quota may refuse its data
		streams = append(streams, f)
	}
	if err := writeInTurn(streams, data[:WriteBuffers]); err != nil {
		return err
	}
	if err := cloneUntilFull(filepath.Join(there, "filler"), filepath.Join(there, Limited, "filler")); err != nil {
		return err
	}
	if err := writeInTurn(streams, data); err != nil {
		return err
	}
	a.perform(quota.name, 0, func(*record) error {
		return os.WriteFile(filepath.Join(here, "unlimited"), data[:WriteBuffers+blockSize], 0o644)
	})
	return nil
}

const blockSize = 1 << 20

// writeInTurn spreads data over the files. It goes on after EDQUOT, as services do.
func writeInTurn(files []*os.File, data []byte) error {
	for i := range len(data) / blockSize {
		_, err := files[i%len(files)].Write(data[i*blockSize:][:blockSize])
		if err != nil && !errors.Is(err, unix.EDQUOT) {
			return err
		}
	}
	return nil
}

// cloneUntilFull fills a quota before the other mount writes its buffers back.
func cloneUntilFull(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	clone, err := os.Create(to)
	if err != nil {
		return err
	}
	for {
		n, err := unix.CopyFileRange(int(source.Fd()), nil, int(clone.Fd()), nil, blockSize, 0)
		if n == 0 || err == unix.EDQUOT {
			return clone.Close()
		}
		if err != nil {
			return errors.Join(err, clone.Close())
		}
	}
}
