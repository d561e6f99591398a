package cli

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"net"
	"os"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// dial returns the administration of the node of the data directory. An error says
// that no node runs there and how to start one.
func dial() (*wire.Admin, error) {
	path := admin.Socket(dataDir)
	err := unix.Access(path, unix.W_OK)
	if errors.Is(err, iofs.ErrNotExist) && !dataFlag.Changed && os.Getenv("WAKEFS_DATA") == "" {
		if data := serviceData(); data != "" { // nobody named a node, and none is here: it is this machine's
			dataDir, path = data, admin.Socket(data)
			err = unix.Access(path, unix.W_OK)
		}
	}
	if errors.Is(err, iofs.ErrPermission) {
		return nil, &exitError{exitNoNode, fmt.Errorf("the data directory %s belongs to another user: ask its node as that user, or as root", dataDir)}
	}
	if errors.Is(err, iofs.ErrNotExist) {
		return nil, &exitError{exitNoNode, fmt.Errorf("no node runs on %s (there is no %s): %s", dataDir, path, howToStart(dataDir))}
	}
	return admin.Dial(path), nil
}

// call asks the node and decodes its answer.
func call[A any](ctx context.Context, name string, question any) (a A, err error) {
	node, err := dial()
	if err != nil {
		return a, err
	}
	defer node.Close()
	a, err = admin.Call[A](ctx, node, name, question)
	return a, noAnswer(err)
}

// stream asks the node and hands each line of its answer to each.
func stream(ctx context.Context, name string, question any, each func(line []byte) error) error {
	node, err := dial()
	if err != nil {
		return err
	}
	defer node.Close()
	return noAnswer(admin.Lines(ctx, node, name, question, each))
}

// noAnswer explains that nobody listens at the socket, or that a node does and cannot answer.
func noAnswer(err error) error {
	if fs.KindOf(err) != fs.KindUnavailable {
		return err
	}
	if c, dialled := net.Dial("unix", admin.Socket(dataDir)); dialled == nil {
		_ = c.Close()
		return &exitError{exitNoNode, fmt.Errorf("the node on %s runs, but: %w; `wakefs status --ready` says why", dataDir, err)}
	}
	return &exitError{exitNoNode, fmt.Errorf("the node on %s does not answer: %w; %s", dataDir, err, howToStart(dataDir))}
}
