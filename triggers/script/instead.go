package script

import (
	"slices"
	"strings"
)

// The advice that several packages or names share.
const (
	useHTTP      = "use c.HTTP(wake.Request{…}), with a directive //wake:allow http URLPREFIX"
	useDial      = "use c.Dial, with a directive //wake:allow tcp HOST:PORT"
	useCommand   = "use c.Command, with a directive //wake:allow run PROGRAM"
	useParam     = "use a variable with a directive //wake:param, or c.Secret with //wake:secret NAME"
	useContext   = "use the methods of wake.Context"
	useTemp      = "use c.Create with a path in c.TempDir(), the call's work folder"
	useWriteFile = "use c.WriteFile(path, data)"
	useYAML      = `use "` + yamlPath + `"`
)

// alternatives holds the advice for unavailable packages that script authors are likely to import,
// and for those hidden names of a package that have no entry in replacements.
var alternatives = map[string]string{
	"os":            useContext,
	"io/ioutil":     useContext,
	"path/filepath": useContext,
	"net":           useDial,
	"net/http":      useHTTP,
	"net/smtp":      useDial + ", as the sample email does",
	"crypto/tls":    useDial + ", and StartTLS of its connection",
	"database/sql":  "run the database's client with c.Command, as the sample postgres does",
	"os/exec":       useCommand,
	"os/signal":     "scripts get no signals; c.Deadline says when the call must end",
	"os/user":       "scripts know users by their numbers, such as e.UID",
	"flag":          "scripts have no arguments; use a variable with a directive //wake:param",
	"reflect":       "the interpreter has no reflection; " + UseCompiled,
	"unsafe":        "the interpreter runs no unsafe code; " + UseCompiled,
	"syscall":       "scripts run without system calls",
	"runtime":       "interpreted scripts cannot reach the runtime; " + UseCompiled,
	"testing":       "put tests in a file whose name ends in _test.go",
	"embed":         "declare the file with //wake:files NAME, and use c.ReadFile(c.File(NAME))",
	"C":             "scripts run without cgo",

	"gopkg.in/yaml.v2": useYAML, "gopkg.in/yaml.v3": useYAML, "go.yaml.in/yaml/v3": useYAML, "sigs.k8s.io/yaml": useYAML,
	"compress/zstd": `use "` + zstdPath + `"`,

	"golang.org/x/crypto/hkdf":   `use "crypto/hkdf"`,
	"golang.org/x/crypto/pbkdf2": `use "crypto/pbkdf2"`,
	"golang.org/x/crypto/sha3":   `use "crypto/sha3"`,
}

// replacements holds the advice for unavailable names, by package. A method is named TYPE.METHOD.
var replacements = map[string][]struct{ names, advice string }{
	"os": {
		{"ReadFile", "use c.ReadFile"},
		{"WriteFile", useWriteFile},
		{"Open", "use c.Open"},
		{"Create", "use c.Create"},
		{"OpenFile O_RDONLY O_WRONLY O_RDWR O_APPEND O_CREATE O_EXCL O_SYNC O_TRUNC", "use c.Append, c.Create or c.Open"},
		{"File", "use wake.File to read, and wake.Writer to write"},
		{"CreateTemp MkdirTemp TempDir", useTemp},
		{"Stat", "use c.Stat or c.Exists"},
		{"Lstat", "use c.Lstat"},
		{"SameFile", "compare the Ino of both results of c.Stat"},
		{"ReadDir", "use c.ReadDir"},
		{"DirFS OpenRoot", "use c.FS"},
		{"CopyFS", "use c.Walk and c.Copy"},
		{"Mkdir", "use c.Mkdir(path), which takes no mode"},
		{"MkdirAll", "use c.MkdirAll(path), which takes no mode"},
		{"Remove", "use c.Remove"},
		{"RemoveAll", "use c.RemoveAll"},
		{"Rename", "use c.Rename"},
		{"Link", "use c.Link"},
		{"Symlink", "use c.Symlink"},
		{"Readlink", "use c.Readlink"},
		{"Truncate", "use c.Truncate"},
		{"Chmod", "use c.Chmod"},
		{"Chown Lchown", "use c.Chown"},
		{"Chtimes", "use c.Chtimes"},
		{"Getenv LookupEnv Environ ExpandEnv Args Hostname UserHomeDir UserConfigDir UserCacheDir", useParam},
		{"Setenv Unsetenv", "set Env of the result of c.Command"},
		{"Getwd Chdir", "scripts have no working folder; use absolute paths, such as e.Path"},
		{"Stdout Stderr", "use c.Logf or fmt.Printf, or log.Writer() as an io.Writer; all write to the call's log"},
		{"Stdin", "use c.Open(e.Path)"},
		{"Exit", "return an error from the handler, or nil"},
		{"Getpid", "use c.Key for a name that is unique to the event"},
		{"Pipe", "use io.Pipe"},
		{"StartProcess", useCommand},
	},
	"io/ioutil": {
		{"ReadFile", "use c.ReadFile"},
		{"WriteFile", useWriteFile},
		{"ReadDir", "use c.ReadDir"},
		{"TempFile TempDir", useTemp},
	},
	"path/filepath": {
		{"Walk WalkDir", "use c.Walk(root, func(path string, info wake.FileInfo) error {…})"},
		{"Glob", "use c.Glob"},
		{"EvalSymlinks", "use c.Readlink"},
		{"Abs", "use filepath.Join with a folder; e.Path is already absolute"},
	},
	"os/exec": {
		{"Command CommandContext LookPath", useCommand},
		{"Cmd", "use wake.Cmd"},
		{"ExitError", "use wake.ExitError"},
	},
	"net/http": {
		{"Request", "use wake.Request, with c.HTTP"},
		{"Response", "use wake.Response, which c.HTTP returns"},
		{"Handle HandleFunc ListenAndServe NewServeMux Server", "a function cannot listen; events and schedules wake it"},
	},
	"net": {
		{"Listen ListenPacket ListenTCP ListenUDP", "a function cannot listen; events and schedules wake it"},
		{"LookupHost LookupIP ResolveTCPAddr", "c.Dial and c.HTTP resolve names themselves"},
	},
	"hash/maphash":   {{"ComparableHasher", "declare a type whose Hash calls maphash.WriteComparable"}},
	"net/textproto":  {{"Dial", "use textproto.NewConn with the result of c.Dial"}},
	"mime/multipart": {{"Reader.ReadForm FileHeader.Open", "use NextPart of the Reader"}},
	"archive/zip": {
		{"OpenReader", "use zip.NewReader(f, f.Size()) with the file f from c.Open"},
		{"FileInfoHeader", "use &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: info.ModTime()}"},
	},
	"archive/tar": {
		{"FileInfoHeader", "use &tar.Header{Name: name, Size: info.Size(), Mode: 0o644, ModTime: info.ModTime()}"},
	},
	"html/template": {{"ParseFiles ParseGlob Template.ParseFiles Template.ParseGlob", "use Parse with the text from c.ReadText"}},
	"text/template": {{"ParseFiles ParseGlob Template.ParseFiles Template.ParseGlob", "use Parse with the text from c.ReadText"}},
	"crypto/x509":   {{"SystemCertPool", "use x509.NewCertPool, and add the certificates from c.ReadFile"}},
	"fmt":           {{"Scan Scanf Scanln", "use fmt.Fscan with the file from c.Open"}},
	"time":          {{"AfterFunc", "use time.After in a goroutine, or return wake.RetryAfter"}},
	"context":       {{"AfterFunc", "wait for Done in a goroutine"}},
	"log/slog":      {{"SetDefault SetLogLoggerLevel", "keep the result of slog.New in a variable"}},
	"reflect":       {{"DeepEqual", "use ==, bytes.Equal, slices.Equal or maps.Equal"}},
	"runtime":       {{"NumCPU GOMAXPROCS", "a call has one CPU; //wake:concurrency sets how many calls run at once"}},
	"syscall":       {{"Stat_t", "the result of c.Stat has the owner and the inode number"}},
}

// replacement returns the advice for one name of a package, or "".
func replacement(path, name string) string {
	for _, r := range replacements[path] {
		if slices.Contains(strings.Fields(r.names), name) {
			return r.advice
		}
	}
	return ""
}
