// Package buildfile writes and reads the parts of a function's NAME.build, whose first line package
// script parses. Each part is an executable, compressed with zstd.
package buildfile

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// window is the most memory that unpacking a part takes, in bytes.
const window = 8 << 20

// ErrDamaged is the error of a file that is not what its first line describes.
var ErrDamaged = errors.New("it is incomplete or damaged")

// Pack adds parts to b, and returns the content of its file. executables are by architecture.
func Pack(b *script.Build, executables map[string][]byte) ([]byte, error) {
	packer, err := zstd.NewWriter(nil, zstd.WithWindowSize(window), zstd.WithSingleSegment(false))
	if err != nil {
		return nil, err
	}

	var parts []byte
	for _, arch := range script.Architectures() {
		code, ok := executables[arch]
		if !ok {
			continue
		}
		if len(code) > script.MaxExecutable {
			return nil, fmt.Errorf("the executable for %s has more than %d MiB", arch, script.MaxExecutable>>20)
		}
		part := packer.EncodeAll(code, nil)
		parts = append(parts, part...)
		b.Parts = append(b.Parts, script.Part{Arch: arch, Size: int64(len(part)), SHA256: sum(part)})
	}

	if b.Size() > script.MaxBuild {
		return nil, fmt.Errorf("the build has more than %d MiB; build for one processor with --arch", script.MaxBuild>>20)
	}
	return slices.Concat([]byte(b.Head()), parts), nil
}

func sum(part []byte) string { return fmt.Sprintf("%x", sha256.Sum256(part)) }

// readParts passes each part of a file to use, which need not read all of it. It returns ErrDamaged
// unless content is the file of b. So a part can be trusted only once readParts has succeeded.
func readParts(b *script.Build, content io.Reader, use func(arch string, part io.Reader) error) error {
	head, err := io.ReadAll(io.LimitReader(content, int64(len(b.Head()))))
	if err != nil || string(head) != b.Head() {
		return cmp.Or(err, ErrDamaged)
	}

	for _, p := range b.Parts {
		hash := sha256.New()
		part := &io.LimitedReader{R: content, N: p.Size}
		unusable := use(p.Arch, io.TeeReader(part, hash))
		if _, err := io.Copy(hash, part); err != nil {
			return err
		}
		if part.N > 0 || hex.EncodeToString(hash.Sum(nil)) != p.SHA256 {
			return ErrDamaged
		}
		if unusable != nil {
			return unusable
		}
	}

	if _, err := io.ReadFull(content, make([]byte, 1)); err != io.EOF {
		return cmp.Or(err, ErrDamaged)
	}
	return nil
}

// Verify reads content to its end, and returns ErrDamaged unless it is the file of b.
func Verify(b *script.Build, content io.Reader) error {
	return readParts(b, content, func(string, io.Reader) error { return nil })
}

// Attach returns a copy of a compiled function that has its executable for this machine. content is
// the file of its build.
func Attach(prog *script.Program, content io.Reader) (*script.Program, error) {
	var executable *worker.Executable
	err := readParts(prog.Spec.Build, content, func(arch string, part io.Reader) (err error) {
		if arch == runtime.GOARCH {
			executable, err = unpack(part)
		}
		return err
	})
	if executable == nil {
		return nil, cmp.Or(err, fmt.Errorf("it has no executable for %s", runtime.GOARCH))
	}
	if err != nil {
		return nil, errors.Join(err, executable.Close())
	}

	attached := *prog
	attached.Executable = executable
	return &attached, nil
}

func unpack(part io.Reader) (*worker.Executable, error) {
	code, err := zstd.NewReader(part, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	if err != nil {
		return nil, err
	}
	defer code.Close()

	return worker.NewExecutable(code)
}
