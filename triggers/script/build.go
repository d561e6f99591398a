package script

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"go/token"
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// A script with //wake:compiled is not interpreted. `wakefs function build` compiles it with its
// author's Go, and writes NAME.build: a line with a Build in JSON, followed by the parts that this
// describes. Only that line is among the files of a version. It ties the source to the executables.

// BuildFile returns the name of the file that has the build of a function.
func BuildFile(name string) string { return name + ".build" }

// NewestProtocol returns the newest version of the protocol between a node and a compiled function.
func NewestProtocol() int { return 8 }

const (
	// MaxBuildHead limits the first line of a BuildFile, in bytes.
	MaxBuildHead = 4 << 10
	// MaxBuild limits a whole BuildFile, in bytes.
	MaxBuild = 128 << 20
	// MaxExecutable limits each of its executables once it is unpacked, in bytes.
	MaxExecutable = 256 << 20
)

// Architectures returns those for which a function can be built.
func Architectures() []string { return []string{"amd64", "arm64"} }

// A Build describes the executables of a compiled function.
type Build struct {
	Source   string `json:"source"` // see SourceSum
	Protocol int    `json:"protocol"`
	Go       string `json:"go"` // the compiler's version
	Parts    []Part `json:"parts"`

	head string // the line that it was parsed from
}

// A Part is the executable for one architecture, compressed with zstd.
type Part struct {
	Arch   string `json:"arch"`
	Size   int64  `json:"size"` // bytes
	SHA256 string `json:"sha256"`
}

// Head returns the first line of the BuildFile, with its newline.
func (b *Build) Head() string {
	if b.head != "" { // a later release may have written more fields
		return b.head
	}
	line, _ := json.Marshal(b) // it cannot fail for these types
	return string(line) + "\n"
}

// Size returns the size of the BuildFile, in bytes.
func (b *Build) Size() int64 {
	size := int64(len(b.Head()))
	for _, p := range b.Parts {
		size += p.Size
	}
	return size
}

// ID returns a hash that stands for the whole BuildFile.
func (b *Build) ID() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(b.Head()))) }

// ParseBuild returns the Build in the first line of a BuildFile, or nil if that is none.
func ParseBuild(head string) *Build {
	b := &Build{head: head}
	if json.Unmarshal([]byte(head), b) != nil || b.Protocol < 1 || len(b.Parts) == 0 {
		return nil
	}

	left := Architectures()
	for _, p := range b.Parts {
		i := slices.Index(left, p.Arch)
		sum, err := hex.DecodeString(p.SHA256)
		if i < 0 || err != nil || len(sum) != sha256.Size || p.Size < 1 || p.Size > MaxBuild {
			return nil
		}
		left = slices.Delete(left, i, i+1)
	}
	if b.Size() > MaxBuild {
		return nil
	}
	return b
}

// IsCompiled reports whether a function has the directive //wake:compiled.
func IsCompiled(name string, files map[string]string) bool {
	main := files[name+".go"]
	return strings.Contains(main, compiledDirective) && CompanionsOf([]byte(main)).Compiled
}

const compiledDirective = prefix + "compiled"

// UseCompiled is the advice for code that the interpreter cannot run, or only slowly.
const UseCompiled = "add " + compiledDirective + ", and run `wakefs function build`"

// WithoutBuild returns the files of a function that its author has written.
func WithoutBuild(name string, files map[string]string) map[string]string {
	if !IsCompiled(name, files) {
		return files
	}
	files = maps.Clone(files)
	delete(files, BuildFile(name))
	return files
}

// SourceSum returns the hexadecimal SHA-256 of a function's files. It depends neither on the
// function's name, nor on its values or its build.
func SourceSum(name string, files map[string]string) string {
	files = WithoutBuild(name, files)
	h := sha256.New()
	add := func(key, text string) { fmt.Fprintf(h, "%d %s %d\n%s", len(key), key, len(text), text) }

	add("", files[name+".go"])
	for _, key := range slices.Sorted(maps.Keys(files)) {
		if key != name+".go" && key != ParamsFile(name) {
			add(key, files[key])
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}

// compiled parses //wake:compiled.
func (d *directives) compiled(pos token.Pos, args []word) {
	if len(args) > 0 {
		d.errorf(args[0].pos, "usage: %s", compiledDirective)
	} else if d.once(pos, "compiled") {
		d.spec.Compiled, d.spec.Build = true, ParseBuild(d.text[BuildFile(d.name)])
	}
}

// loadCompiled is Compile for a script with //wake:compiled. Its image is its values in JSON.
func loadCompiled(name string, files map[string]string) (*Program, error) {
	spec, err := Parse(name, files)
	if err != nil {
		return nil, err
	}

	problem := ""
	switch {
	case files[BuildFile(name)] == "":
		problem = "it is missing"
	case spec.Build == nil:
		problem = "it is not a build"
	case spec.Build.Source != SourceSum(name, files):
		problem = "it was built from other source"
	}
	if problem != "" {
		return nil, funcapi.ScriptErrors{{File: BuildFile(name), Msg: problem + "; run `wakefs function build` on the function, " +
			"or remove " + compiledDirective + " to have it interpreted"}}
	}

	values := map[string]any{}
	for _, p := range spec.Params {
		values[p.Name] = json.RawMessage(p.Value)
		if p.Type == "string" {
			values[p.Name] = p.Value
		}
	}
	image, err := json.Marshal(values)
	if err != nil {
		return nil, err
	}
	return &Program{Spec: spec, Image: image, Files: declaredFiles(spec.Files, WithoutBuild(name, files))}, nil
}
