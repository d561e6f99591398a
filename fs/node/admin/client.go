package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"path/filepath"

	"github.com/wakefs/wakefs/fs/wire"
)

// Socket returns the path of the admin socket in a data directory.
func Socket(data string) string { return filepath.Join(data, "node.sock") }

// Dial returns a client for the node at socket. It connects on first use.
func Dial(socket string) *wire.Admin {
	return wire.NewAdmin(wire.ClientOptions{Dial: wire.NetDialer(nil)}, socket)
}

// Call sends a request and decodes the response. It returns the node's error, or KindUnavailable if
// the node is unreachable.
func Call[A any](ctx context.Context, node *wire.Admin, name string, request any) (A, error) {
	var a A
	req, err := json.Marshal(request)
	if err != nil {
		return a, err
	}
	b, err := node.Call(ctx, name, req)
	if err != nil {
		return a, err
	}
	return a, json.Unmarshal(b, &a)
}

// Lines sends a request and calls each with every line of the response, a JSON value. each must not
// retain the line.
func Lines(ctx context.Context, node *wire.Admin, name string, request any, each func(line []byte) error) error {
	req, err := json.Marshal(request)
	if err != nil {
		return err
	}
	var rest []byte
	return node.Stream(ctx, name, req, func(part []byte) error {
		rest = append(rest, part...)
		for {
			i := bytes.IndexByte(rest, '\n')
			if i < 0 {
				return nil
			}
			if err := each(rest[:i]); err != nil {
				return err
			}
			rest = rest[i+1:]
		}
	})
}
