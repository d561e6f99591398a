package wake

import "time"

// Usage is what one owner has used of one service, in one folder. Fields that do not apply to the
// service are zero.
type Usage struct {
	// Owner is the user of the access key, the login or the link, the owner of the function, or for
	// [ServiceFiles] the owner of the files.
	Owner uint32
	// Folder is directly below the folder of //wake:allow usage. It is that folder itself for the
	// files in it, and for what has no path, such as a scheduled call.
	Folder  string
	Service string

	Requests       int64         // or calls of functions
	Received, Sent int64         // bytes of the bodies of requests and of responses
	Written        int64         // bytes given to files, by any way
	CPU            time.Duration // of calls, with their programs
	Files, Stored  int64         // only from [Context.Stored]; Stored is in bytes
}

// The values of Usage.Service.
const (
	ServiceFiles     = "files"
	ServiceS3        = "s3"
	ServiceConsole   = "console" // its pages and transfers of files, and links for downloads
	ServiceLinks     = "links"   // upload links
	ServiceFunctions = "functions"
)

// Metered is the part of a Host that provides the usage of the cluster. Its error messages
// are meant for users. An error matches fs.ErrPermission if the function may not ask.
type Metered interface {
	Usage(hour time.Time) ([]Usage, error)
	Stored() ([]Usage, error)
}

// Usage returns the totals of the hour, in UTC, that contains a time. Those of the present hour are
// a few seconds behind, and still grow. So replace an hour's figures when you ask again, instead of
// adding them.
//
// The script needs //wake:allow usage FOLDER, and must belong to root or to the user who runs the
// node. Counting begins within seconds of its deployment, and totals are kept for 31 days. A node
// that crashes loses its last few seconds, and nothing is counted twice. Reads on mounts are not
// counted, nor are requests without a valid key, login or link.
func (c *Context) Usage(hour time.Time) ([]Usage, error) {
	return c.ask("usage", func() ([]Usage, error) { return c.host.Usage(hour) })
}

// Stored measures the files below the folder of //wake:allow usage, as du does:
//   - Holes in a sparse file do not count. A file that is open counts as far as it is stored.
//   - A file with several hard links counts once, for its first path in the order of names.
//   - Copies that share their data count in full. Parity and what only history keeps do not.
//
// The measurement is no part of the call's transaction, so writers cannot make the call repeat, and
// it uses only the budget for wall time. It needs the same right as [Context.Usage].
func (c *Context) Stored() ([]Usage, error) { return c.ask("usage", c.host.Stored) }
