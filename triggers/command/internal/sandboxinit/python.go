package sandboxinit

import _ "embed"

// PythonGuard is a directory of each sandbox without an image. At the end of PYTHONPATH, it keeps
// Python from loading a sender's modules from /tmp.
const PythonGuard = "/etc/wakefs-python"

//go:embed sitecustomize.py
var pythonGuardSource string
