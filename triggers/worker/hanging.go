package worker

import (
	iofs "io/fs"

	"github.com/wakefs/wakefs/triggers/command"
)

// ErrPathHangs is the cause of the error for a path of the machine that does not answer, as on a
// network mount whose server is down.
var ErrPathHangs = command.ErrHangs

// ResolvePath is filepath.EvalSymlinks, but returns ErrPathHangs instead of hanging.
func ResolvePath(at string) (string, error) { return command.Resolve(at) }

// StatSetting is os.Stat for a path in a node's settings. While the path hangs, it returns the last
// answer, or else ErrPathHangs.
func StatSetting(at string) (iofs.FileInfo, error) { return command.StatSetting(at) }

// HangingPaths returns the paths that programs may use, and that do not answer now.
func (p *Pool) HangingPaths() []string { return p.launcher.Load().Policy.Hanging() }
