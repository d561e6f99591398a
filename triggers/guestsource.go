package triggers

import (
	"embed"
	iofs "io/fs"
)

//go:embed wake/*.go wake/wakemail/*.go wake/wakenet/*.go wake/wakerclone/*.go wake/internal/*/*.go
//go:embed worker/start/*.go worker/internal/guest/*.go worker/internal/protocol/*.go
//go:embed internal/filenames/*.go
var guestSource embed.FS

// GuestSource returns the source of all that a compiled function contains of wakefs, by paths
// relative to this package. Package build supplies it to the compiler, so a build fits the binary
// that has made it, and our module need not be fetched.
func GuestSource() iofs.FS { return guestSource }
