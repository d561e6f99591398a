package script

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// WakePath is the import path of the package that every script imports.
const WakePath = "github.com/wakefs/wakefs/triggers/wake"

// The packages from outside the standard library that scripts may import.
const (
	yamlPath = "go.yaml.in/yaml/v4"
	zstdPath = "github.com/klauspost/compress/zstd"
)

// allowed maps the packages that scripts may import to the names in them that scripts may not use.
// What remains can only compute: it has no access to files, the network, processes or the
// interpreter's memory.
var allowed = map[string][]string{
	"archive/tar":          {"FileInfoHeader"},
	"archive/zip":          {"OpenReader", "FileInfoHeader"},
	"bufio":                nil,
	"bytes":                nil,
	"compress/bzip2":       nil,
	"compress/flate":       nil,
	"compress/gzip":        nil,
	"compress/lzw":         nil,
	"cmp":                  nil,
	"compress/zlib":        nil,
	"container/heap":       nil,
	"container/list":       nil,
	"container/ring":       nil,
	"context":              {"AfterFunc"},
	"crypto/hmac":          nil,
	"crypto/md5":           nil,
	"crypto/rand":          nil,
	"crypto/sha1":          nil,
	"crypto/sha256":        nil,
	"crypto/sha3":          nil,
	"crypto/sha512":        nil,
	"encoding":             nil,
	"encoding/ascii85":     nil,
	"encoding/asn1":        nil,
	"encoding/base32":      nil,
	"encoding/base64":      nil,
	"encoding/binary":      nil,
	"encoding/csv":         nil,
	"encoding/gob":         nil,
	"encoding/hex":         nil,
	"encoding/json":        nil,
	"encoding/pem":         nil,
	"encoding/xml":         nil,
	"errors":               nil,
	"fmt":                  {"Scan", "Scanf", "Scanln"},
	"hash":                 nil,
	"hash/adler32":         nil,
	"hash/crc32":           nil,
	"hash/crc64":           nil,
	"hash/fnv":             nil,
	"hash/maphash":         nil,
	"html":                 nil,
	"html/template":        {"ParseFiles", "ParseGlob", "Template.ParseFiles", "Template.ParseGlob"},
	"image":                nil,
	"image/color":          nil,
	"image/color/palette":  nil,
	"image/draw":           nil,
	"image/gif":            nil,
	"image/jpeg":           nil,
	"image/png":            nil,
	"index/suffixarray":    nil,
	"io":                   nil,
	"iter":                 nil,
	"maps":                 nil,
	"slices":               nil,
	"io/fs":                nil,
	"log":                  nil,
	"log/slog":             {"SetDefault", "SetLogLoggerLevel", "NewLogLogger"},
	"math":                 nil,
	"math/big":             nil,
	"math/bits":            nil,
	"math/cmplx":           nil,
	"math/rand":            nil,
	"math/rand/v2":         nil,
	"mime":                 nil,
	"mime/multipart":       {"Reader.ReadForm", "FileHeader.Open"},
	"mime/quotedprintable": nil,
	"net/mail":             nil,
	"net/netip":            nil,
	"net/textproto":        {"Dial"},
	"net/url":              nil,
	"path":                 nil,
	"regexp":               nil,
	"sort":                 nil,
	"strconv":              nil,
	"strings":              nil,
	"sync":                 nil,
	"sync/atomic": {
		"AddUintptr", "CompareAndSwapUintptr", "LoadUintptr", "StoreUintptr", "SwapUintptr", "CompareAndSwapPointer",
		"LoadPointer", "StorePointer", "SwapPointer", "AndUintptr", "OrUintptr",
	},
	"text/scanner":   nil,
	"text/tabwriter": nil,
	"text/template":  {"ParseFiles", "ParseGlob", "Template.ParseFiles", "Template.ParseGlob"},
	"time":           {"AfterFunc"},
	"unicode":        nil,
	"unicode/utf16":  nil,
	"unicode/utf8":   nil,

	yamlPath: nil, // see only
	zstdPath: nil,

	// These names are for programs that run scripts, not for scripts.
	WakePath: {"NewContext", "End", "Invocation", "Host", "HostFile", "Outbound", "OpenFlag", "OpenRead",
		"OpenWrite", "OpenCreate", "OpenExcl", "OpenTrunc", "Attr", "Change", "XattrFlag", "XattrAny", "XattrCreate",
		"XattrReplace", "Commands"},
}

// only lists all the names that scripts may use, for packages of which they get a small part. Of
// package yaml that is the interface of its version 3: the options and plugins of version 4 would
// not see the methods of a script's types.
var only = map[string][]string{
	yamlPath: {
		"Marshal", "Unmarshal", "NewEncoder", "NewDecoder", "Encoder", "Decoder", "Marshaler", "Unmarshaler", "IsZeroer",
		"LoadError", "LoadErrors", "Mark", "Node", "Kind", "DocumentNode", "SequenceNode", "MappingNode", "ScalarNode",
		"AliasNode", "Style", "TaggedStyle", "DoubleQuotedStyle", "SingleQuotedStyle", "LiteralStyle", "FoldedStyle",
		"FlowStyle",
	},
}

// isHidden reports whether scripts may not use a name of a package. A method is named TYPE.METHOD.
func isHidden(path, name string) bool {
	if path == yamlPath+"/internal/libyaml" {
		return name == "Node.Load" || name == "Node.Dump"
	}
	if list := only[path]; list != nil && !strings.Contains(name, ".") {
		return !slices.Contains(list, name)
	}
	return slices.Contains(allowed[path], name)
}

// Only returns all the names of a package that scripts may use, or nil if Hidden lists the others.
func Only(path string) []string { return slices.Clone(only[path]) }

// packageName returns the name of a package that scripts may import.
func packageName(importPath string) string {
	return path.Base(strings.TrimSuffix(strings.TrimSuffix(importPath, "/v2"), "/v4"))
}

// Packages returns the import paths that scripts may use, sorted. The generators of the data that
// this package and package worker embed call it and Hidden.
func Packages() []string { return slices.Sorted(maps.Keys(allowed)) }

// Hidden returns the exported names of a package that scripts may not use.
func Hidden(path string) []string { return slices.Clone(allowed[path]) }

// generic lists the packages of generic functions, whose source is compiled with the script. The
// values name the functions that the worker implements natively.
var generic = map[string][]string{
	"cmp": nil, "maps": {"clone"}, "slices": {"overlaps"},
}

// Generic returns the import paths of the packages whose source is embedded, sorted, for the
// generator.
func Generic() []string { return slices.Sorted(maps.Keys(generic)) }

// Native reports whether the worker implements the named function of a generic package.
func Native(path, name string) bool { return slices.Contains(generic[path], name) }

// alternatives holds the advice for unavailable packages that script authors are likely to import.
var alternatives = map[string]string{
	"os":            "use the methods of wake.Context",
	"io/ioutil":     "use the methods of wake.Context",
	"path/filepath": "use package path and the methods of wake.Context",
	"net":           "use HTTP of wake.Context, with a directive //wake:allow http URLPREFIX",
	"net/http":      "use HTTP of wake.Context, with a directive //wake:allow http URLPREFIX",
	"os/exec":       "use Command of wake.Context, with a directive //wake:allow run PROGRAM",
	"flag":          "scripts have no arguments; read a file with wake.Context.ReadFile",
	"reflect":       "scripts run without reflection",
	"unsafe":        "scripts run without unsafe code",
	"syscall":       "scripts run without system calls",
	"runtime":       "scripts cannot reach the runtime",
	"embed":         "read the file with wake.Context.ReadFile",
	"C":             "scripts run without cgo",

	"gopkg.in/yaml.v2": useYAML, "gopkg.in/yaml.v3": useYAML, "go.yaml.in/yaml/v3": useYAML, "sigs.k8s.io/yaml": useYAML,
	"compress/zstd": `use "` + zstdPath + `"`,
}

const useYAML = `use "` + yamlPath + `"`
