package terminal

import "strings"

// LargeLibraries are the packages of Python, beyond its own, that a warm parent imports.
var LargeLibraries = strings.Fields(`PIL lxml matplotlib numpy openpyxl pandas scipy sklearn yaml`)
