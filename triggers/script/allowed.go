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
	textRoot = "golang.org/x/text" // a part of this module; see isReplaceable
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
	"crypto":               {"RegisterHash"},
	"crypto/aes":           nil,
	"crypto/cipher":        nil,
	"crypto/des":           nil,
	"crypto/ecdh":          nil,
	"crypto/ecdsa":         nil,
	"crypto/ed25519":       nil,
	"crypto/elliptic":      nil,
	"crypto/hkdf":          nil,
	"crypto/hmac":          nil,
	"crypto/md5":           nil,
	"crypto/mlkem":         nil,
	"crypto/pbkdf2":        nil,
	"crypto/rand":          nil,
	"crypto/rc4":           nil,
	"crypto/rsa":           nil,
	"crypto/sha1":          nil,
	"crypto/sha256":        nil,
	"crypto/sha3":          nil,
	"crypto/sha512":        nil,
	"crypto/subtle":        {"WithDataIndependentTiming"},
	"crypto/x509":          {"SystemCertPool", "SetFallbackRoots"},
	"crypto/x509/pkix":     nil,
	"encoding":             nil,
	"encoding/ascii85":     nil,
	"encoding/asn1":        nil,
	"encoding/base32":      nil,
	"encoding/base64":      nil,
	"encoding/binary":      nil,
	"encoding/csv":         nil,
	"encoding/gob":         nil,
	"encoding/hex":         nil,
	"encoding/json":        jsonOptions,
	"encoding/pem":         nil,
	"encoding/xml":         nil,
	"errors":               nil,
	"fmt":                  {"Scan", "Scanf", "Scanln"},
	"hash":                 nil,
	"hash/adler32":         nil,
	"hash/crc32":           nil,
	"hash/crc64":           nil,
	"hash/fnv":             nil,
	"hash/maphash":         {"ComparableHasher"},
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
	"regexp/syntax":        nil,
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
	"time/tzdata":    nil,
	"unicode":        nil,
	"unicode/utf16":  nil,
	"unicode/utf8":   nil,

	// See only for the names of these.
	"io/ioutil": nil, "net": nil, "net/http": nil, "os": nil, "path/filepath": nil, yamlPath: nil,

	zstdPath:                       nil,
	textRoot + "/cases":            nil,
	textRoot + "/encoding":         nil,
	textRoot + "/encoding/charmap": nil,
	textRoot + "/encoding/unicode": nil,
	textRoot + "/language":         nil,
	textRoot + "/runes":            nil,
	textRoot + "/transform":        nil,
	textRoot + "/unicode/norm":     nil,

	WakePath + "/wakemail":   nil,
	WakePath + "/wakerclone": nil,

	// These names are for programs that run scripts, not for scripts.
	WakePath: {"NewContext", "End", "Invocation", "Host", "HostFile", "Outbound", "OpenFlag", "OpenRead",
		"OpenWrite", "OpenCreate", "OpenExcl", "OpenTrunc", "Attr", "Change", "XattrFlag", "XattrAny", "XattrCreate",
		"XattrReplace", "Commands"},
}

// jsonOptions are the names in encoding/json that only serve encoding/json/v2.
var jsonOptions = []string{
	"Options", "DefaultOptionsV1", "CallMethodsWithLegacySemantics", "FormatByteArrayAsArray",
	"FormatBytesWithLegacySemantics", "FormatDurationAsNano", "MatchCaseSensitiveDelimiter", "MergeWithLegacySemantics",
	"OmitEmptyWithLegacySemantics", "ParseBytesWithLooseRFC4648", "ParseTimeWithLooseRFC3339",
	"ReportErrorsWithLegacySemantics", "StringifyWithLegacySemantics", "UnmarshalArrayFromAnyLength",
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
