package examples

import (
	"embed"
	"io/fs"
	"strings"
)

//go:embed */*_test.go */testdata
var tests embed.FS

// Copy returns the files of a new function that begins as the sample, by their relative paths: its
// script and Python under the new name, which must be an identifier, its go.mod and go.sum if it is
// compiled, and its test with the testdata.
func (s *Sample) Copy(name string) (map[string]string, error) {
	files := s.moduleFiles()
	if text, ok := files["go.mod"]; ok {
		files["go.mod"] = strings.Replace(text, "/"+s.Name+"\n", "/"+name+"\n", 1)
	}
	files[name+".go"] = s.Adapt(name, nil)
	if s.Python != nil {
		files[name+".py"] = strings.ReplaceAll(string(s.Python), s.Name+".py", name+".py")
	}
	err := fs.WalkDir(tests, s.Name, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := tests.ReadFile(p)
		p = strings.TrimPrefix(p, s.Name+"/")
		if p == s.Name+"_test.go" {
			files[name+"_test.go"] = s.rename(string(data), name)
		} else {
			files[p] = string(data)
		}
		return err
	})
	return files, err
}
