package buildfile

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
)

// golden is a build as it is stored, whose executables are the names of their architectures.
var golden = func() []byte {
	parts, _ := hex.DecodeString("28b52ffd0400290000616d643634e78d501528b52ffd040029000061726d36346216d12a")
	return append([]byte(`{"source":"s","protocol":1,"go":"go1.26.0","parts":[`+
		`{"arch":"amd64","size":18,"sha256":"decad6e5667074ac655f7350a2357753f48a6ac3e13499d674ac2447beb7f354"},`+
		`{"arch":"arm64","size":18,"sha256":"640d59d7782f39c96168c76324a76035cf5b0b3822e44403a6b60f55e3f6405b"}]}`+"\n"), parts...)
}()

func headOf(content []byte) *script.Build {
	line, _, _ := bytes.Cut(content, []byte("\n"))
	return script.ParseBuild(string(line) + "\n")
}

func verify(b *script.Build, content []byte) error { return Verify(b, bytes.NewReader(content)) }

func TestGoldenAndNewBuildsAttach(t *testing.T) {
	packed, err := Pack(&script.Build{Source: "s", Protocol: 1, Go: "go1.26.0"},
		map[string][]byte{"amd64": []byte("amd64"), "arm64": []byte("arm64")})
	if err != nil {
		t.Fatal(err)
	}

	for _, content := range [][]byte{golden, packed} {
		b := headOf(content)
		if b == nil || b.Source != "s" || len(b.Parts) != 2 {
			t.Fatalf("%q begins with %+v", content, b)
		}
		prog, err := Attach(&script.Program{Spec: &script.Spec{Build: b}}, bytes.NewReader(content))
		if err != nil || prog.Executable == nil {
			t.Errorf("%q: %v", content, err)
		}
	}
}

func TestEveryDamageIsNoticed(t *testing.T) {
	b := headOf(golden)
	for i := range golden {
		flipped := slices.Clone(golden)
		flipped[i] ^= 1
		if verify(b, flipped) == nil || verify(b, golden[:i]) == nil {
			t.Errorf("a change at byte %d passes", i)
		}
		if _, err := Attach(&script.Program{Spec: &script.Spec{Build: b}}, bytes.NewReader(flipped)); !errors.Is(err, ErrDamaged) {
			t.Errorf("attaching after a change at byte %d: %v", i, err)
		}
	}
	if verify(b, append(slices.Clone(golden), 0)) == nil {
		t.Error("a longer file passes")
	}
}

func FuzzVerify(f *testing.F) {
	f.Add(golden)
	f.Fuzz(func(t *testing.T, content []byte) {
		b := headOf(content)
		if b != nil && verify(b, content) == nil && b.Size() != int64(len(content)) {
			t.Errorf("%d bytes pass for %d", len(content), b.Size())
		}
	})
}
