// Package buildfile writes and reads the parts of a function's NAME.build, whose first line package
// script parses. Each part is an executable, compressed with zstd.
package buildfile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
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

// split returns the parts of a file by architecture, or ErrDamaged.
func split(b *script.Build, content []byte) (map[string][]byte, error) {
	rest, ok := bytes.CutPrefix(content, []byte(b.Head()))
	if !ok || int64(len(content)) != b.Size() {
		return nil, ErrDamaged
	}

	parts := map[string][]byte{}
	for _, p := range b.Parts {
		parts[p.Arch], rest = rest[:p.Size], rest[p.Size:]
		if sum(parts[p.Arch]) != p.SHA256 {
			return nil, ErrDamaged
		}
	}
	return parts, nil
}

// Verify returns ErrDamaged unless content is the file of b.
func Verify(b *script.Build, content []byte) error {
	_, err := split(b, content)
	return err
}

// Attach returns a copy of a compiled function that has its executable for this machine. content is
// the file of its build.
func Attach(prog *script.Program, content []byte) (*script.Program, error) {
	parts, err := split(prog.Spec.Build, content)
	if err != nil {
		return nil, err
	}
	part, ok := parts[runtime.GOARCH]
	if !ok {
		return nil, fmt.Errorf("it has no executable for %s", runtime.GOARCH)
	}

	code, err := zstd.NewReader(bytes.NewReader(part), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	if err != nil {
		return nil, err
	}
	defer code.Close()
	executable, err := worker.NewExecutable(code)
	if err != nil {
		return nil, err
	}

	attached := *prog
	attached.Executable = executable
	return &attached, nil
}
