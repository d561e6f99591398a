// Example attaches to the node whose data directory is its argument, and uses the files without a
// mount. What this program uses of the packages node, client and fs keeps working in later
// releases.
//
//	go run ./fs/node/example .wakefs
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: example DATA-DIRECTORY")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, data string) error {
	attached, err := node.Attach(ctx, node.AttachConfig{
		Addr:  admin.Socket(data), // on another machine, a node's HOST:PORT
		Token: "",                 // there, the output of `wakefs token add`, for the first time
		State: "",                 // there, the folder for the credentials; empty for the default
	}, slog.Default())
	if err != nil {
		return err
	}
	return errors.Join(greet(ctx, attached.Files()), attached.Close(ctx))
}

// greet writes /greeting, and prints the file. The file wakes functions like any other.
func greet(ctx context.Context, files *client.Client) error {
	me := &fs.Cred{UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}
	if err := files.WriteFile(ctx, me, "/greeting", []byte("hello\n"), 0o644); err != nil {
		return err
	}

	attr, err := files.Lookup(ctx, fs.RootIno, "greeting")
	if err != nil {
		return err
	}
	const limit = 1 << 20 // bytes
	text, err := files.ReadFile(ctx, attr.Ino, limit)
	if err != nil {
		return err
	}
	_, err = fmt.Printf("%s", text)
	return err
}
