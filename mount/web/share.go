package web

import (
	"path"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func share(r *request) (reply, error) {
	q := admin.S3Share{Path: r.filePath()}
	var err error
	if q.For, err = time.ParseDuration(r.field("for")); err != nil {
		return nil, invalid("say for how long the link is to work, such as 24h")
	}
	if err := r.user.files.CheckRead(r.Context(), q.Path); err != nil {
		return nil, err
	}
	args := []string{"s3", "share", q.Path, "--for", r.field("for")}
	if key := r.user.key; key != nil {
		q.Key, args = key.Name, append(args, "--key", key.Name)
	}
	link, err := call[string](r, "s3.share", q)
	return report("A link to "+path.Base(q.Path), outcome{
		Text: []string{"Anybody who has this link can download whatever is at " + q.Path + " for " + duration(q.For) + "."},
		Copy: link, Command: admin.CommandLine(args...), Back: fileURL(q.Path),
	}), err
}
