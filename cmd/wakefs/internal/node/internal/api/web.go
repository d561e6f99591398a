package api

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
)

// A Console admits browsers to a node's web pages.
type Console interface {
	// Link returns a URL that logs in once, as an administrator.
	Link() string
	// LogOutAll ends all sessions, and makes all links invalid.
	LogOutAll() error
}

// webHandlers serve `wakefs web`.
type webHandlers struct {
	console Console // nil if the node has none
	users   *account.Store
}

// web returns a link, or nothing if it has logged everybody out.
func (h *webHandlers) web(ctx context.Context, q admin.WebRequest) (string, error) {
	switch {
	case h.console == nil:
		return "", fs.Errorf("web", fs.KindInvalid, "",
			"this node serves no console; start it with --web, such as --web 127.0.0.1:7480")
	case q.LogOut:
		return "", errors.Join(h.console.LogOutAll(), h.users.LogOutAll(ctx))
	}
	return h.console.Link(), nil
}
