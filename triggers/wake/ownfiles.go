package wake

import "path"

// FilesDir is where a function finds the files that it declares with //wake:files. The folder is
// read-only, and exists only for that function and its programs.
const FilesDir = "/.function"

// File returns the path of one of the function's own files, given its name relative to the script.
// The content is that of the running version, whatever has been saved since. A program that is
// given one of these paths can read all of the function's files.
func (c *Context) File(name string) string { return path.Join(FilesDir, path.Join("/", name)) }
