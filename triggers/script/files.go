package script

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// A single-file function is stored as that file. A multi-file function is stored as a JSON object
// that maps names to contents. The two are distinct, because no Go file starts with a brace.

// Pack returns the stored form of a script's files; see [Unpack]. The files must be UTF-8, as is
// everything that [Compile] accepts.
func Pack(name string, files map[string]string) []byte {
	if main, ok := files[name+".go"]; ok && len(files) == 1 {
		return []byte(main)
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(files); err != nil {
		panic(err) // cannot happen for strings
	}
	return b.Bytes()
}

// Unpack returns the files of a stored script by name. The directives are in name.go.
func Unpack(name string, stored []byte) (map[string]string, error) {
	if len(stored) == 0 || stored[0] != '{' {
		return map[string]string{name + ".go": string(stored)}, nil
	}
	var files map[string]string
	if err := json.Unmarshal(stored, &files); err != nil {
		return nil, fmt.Errorf("the stored files of %s are corrupt: %w", name, err)
	}
	return files, nil
}

// Renamed returns the files of a function as it has them under another name.
func Renamed(files map[string]string, from, to string) map[string]string {
	names := map[string]string{from + ".go": to + ".go", ParamsFile(from): ParamsFile(to), BuildFile(from): BuildFile(to)}
	renamed := make(map[string]string, len(files))
	for name, text := range files {
		if _, isNamesake := names[name]; !isNamesake {
			renamed[name] = text
		}
	}

	for before, after := range names {
		if text, ok := files[before]; ok {
			renamed[after] = text
		}
	}
	return renamed
}

// Load compiles a stored script. Unlike Compile, it accepts rules that can never match and calls
// that must fail, because earlier releases stored such scripts.
func Load(name string, stored []byte) (*Program, error) {
	files, err := Unpack(name, stored)
	if err != nil {
		return nil, err
	}
	return compileScript(name, files, true)
}
