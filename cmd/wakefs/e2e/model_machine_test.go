package e2e

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/model"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	remote "github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/testkit"
)

// tokenUser returns model.Config.WithToken for the node at an address.
func tokenUser(addr string) func(token, state string, use func(model.Machine) error) error {
	return func(token, state string, use func(model.Machine) error) error {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		config := remote.AttachConfig{Addr: addr, Token: token, State: state, Buffers: client.MinBuffers}
		attached, err := remote.Attach(ctx, config, slog.New(slog.DiscardHandler))
		if err != nil {
			return unlessRefused(err)
		}
		err = use(tokenMachine{ctx, attached.Files()})
		return errors.Join(err, unlessRefused(attached.Close(ctx)))
	}
}

// A tokenMachine asks as root and without a kernel, so that only the node can refuse.
type tokenMachine struct {
	ctx   context.Context
	files *client.Client
}

func (m tokenMachine) Reads(file string) (bool, error) {
	a, err := m.files.Resolve(m.ctx, file, false)
	if err == nil {
		_, err = m.files.ReadFile(m.ctx, a.Ino, 1<<10)
	}
	return err == nil, unlessRefused(err)
}

func (m tokenMachine) Creates(file string) (bool, error) {
	err := m.files.WriteFile(m.ctx, &fs.Cred{}, file, nil, 0o644)
	if err == nil {
		err = m.files.Meta().Sync(m.ctx)
	}
	return err == nil, unlessRefused(err)
}

func unlessRefused(err error) error {
	if slices.Contains([]fs.Kind{fs.KindAccess, fs.KindPermission, fs.KindReadOnly, fs.KindNotFound}, fs.KindOf(err)) {
		return nil
	}
	return err
}
