// Copies or moves the files of a server into Out: each once it has rested, and again if it changes.
//
// It needs rclone, a secret with the password, and `wakefs function allow fetch`. docs/FETCHING.md
// has the steps and the limits.
//
// A run has steps, and each commits:
//
//  1. List the source, and note each new size and time of a file in the ledger. Write batches of
//     the files that have kept both for Quiet.
//  2. Copy a batch, and look at its files again. Those that have not changed, and whose content is
//     new, appear in Out, together with their lines in the ledger, so each is fetched once. So do
//     those that have gone, since some servers remove a file once it has been read.
//  3. With Mode=move, rename them into a hidden folder, where no writer replaces them. Read them
//     again there, and delete those that have the fetched content. Step 1 finds the others.
//
//wake:every "${When}"
//wake:allow write ${Out} ${State}
//wake:publish ${Out}
//wake:allow run rclone
//wake:allow tcp ${Server}
//wake:allow path ${Folder}
//wake:secret ${Password}
//wake:budget cpu=6h wall=24h read=8TiB write=8TiB ops=10000000
//wake:concurrency 1
//wake:history off
package fetch

import (
	"cmp"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

var (
	// Where the files go.
	//
	//wake:param folder
	Out = "/inbox"
	// The kind of server, or folder for a folder of the node.
	//
	//wake:param oneof=smb,sftp,webdav,s3,folder
	Kind string
	// The server, as HOST:PORT.
	//
	//wake:param host
	Server = ""
	// The folder on the server. It begins with the share or the bucket.
	//
	//wake:param
	From = ""
	// For Kind=folder, the folder of the node, such as an NFS mount.
	//
	//wake:param
	Folder = ""

	// The user, or the ID of an S3 key.
	//
	//wake:param
	User = ""
	// The secret that holds the password, the S3 key, or SFTP's private key.
	//
	//wake:param secret
	Password = "fetch-password"
	// The keys of an SFTP server, as ssh-keyscan prints them.
	//
	//wake:param
	HostKey = ""
	// Whether WebDAV and S3 use https.
	//
	//wake:param
	TLS = true
	// Further options of rclone for the kind, as name=value, separated by spaces.
	//
	//wake:param
	Options = ""
	// How long the server may be silent.
	//
	//wake:param duration
	Timeout = "1m"

	// How long a file must keep its size and time. Choose more than its writer's longest pause.
	//
	//wake:param duration
	Quiet string
	// Whether each file comes by itself, or each folder of the source as a whole.
	//
	//wake:param oneof=file,folder
	Unit = "file"
	// Whether the files that the first listing finds are fetched too.
	//
	//wake:param oneof=fetch,skip
	Existing = "fetch"
	// Whether a fetched file stays at the source (copy), or is deleted there (move).
	//
	//wake:param oneof=copy,move
	Mode = "copy"
	// The names of the files to take, such as *.csv, separated by commas. The default is all.
	//
	//wake:param
	Match = ""
	// The names of the files and folders to leave out, separated by commas.
	//
	//wake:param
	Skip = ""
	// Who may read the files besides their owner: those whom the group or ACL of Out admits, or all.
	//
	//wake:param oneof=group,all
	Readers = "group"
	// When to list the source.
	//
	//wake:param schedule
	When = "1m"
	// The folder for the ledger. Each installation needs its own.
	//
	//wake:param folder
	State = "/state/${function}"
)

// Handle takes the next step.
func Handle(c *wake.Context, e wake.Event) error {
	server := wakerclone.Server{
		Kind: Kind, Address: cmp.Or(Server, Folder), User: User, Secret: Password, HostKey: HostKey,
		NoTLS: !TLS, Timeout: Timeout, Options: Options, State: State,
	}
	return server.Run(c, e, func(r *wakerclone.Remote) error {
		batches, err := plannedBatches(c)
		if err != nil {
			return err
		}
		if len(batches) == 0 {
			return list(c, r)
		}
		return advance(c, r, State+"/batches/"+batches[0].Name(), len(batches) > 1)
	})
}

// checkSettings returns the filter of the settings, or an error if one can have no effect.
func checkSettings(r *wakerclone.Remote) (*wakerclone.Filter, error) {
	switch {
	case Kind == "folder" && Mode == "move":
		return nil, r.BadSetting("a folder of the node can only be read; set Mode=copy, or reach it by SMB or SFTP")
	case Kind == "folder" && Server != "":
		return nil, r.BadSetting("Server has no effect with Kind=folder; remove it")
	case Kind != "folder" && Folder != "":
		return nil, r.BadSetting("Folder has no effect with Kind=" + Kind + "; name the server's folder in From")
	}

	filter, err := wakerclone.NewFilter(From, Match, Skip, Mode == "move")
	if err != nil {
		return nil, r.BadSetting(err.Error())
	}
	return filter, r.CheckSettings()
}

// quiet returns Quiet in milliseconds.
func quiet() int64 {
	d, _ := time.ParseDuration(Quiet) // it was checked when it was set
	return d.Milliseconds()
}
