package cli

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// notWithImage has the flags of `function new` that cannot apply to an image, and why.
var notWithImage = [][2]string{
	{"warm", "each call gets a new container"},
	{"with", "a container gets nothing of this machine; put that into wakefs, and use --volume"},
	{"without", "a container gets nothing of this machine"},
	{"without-env", "a container gets nothing of this terminal"},
	{"without-network", "a container has no network unless you name a --server"},
	{"home", "the home folder is the image's; to keep a folder between calls, use --volume"},
	{"run", "put the script into the image or into a volume, and write its command after --"},
	{"like", "it is for a function in Go"},
	{"compiled", "it is for a function in Go"},
}

// dockerFlags has advice for the flags of `docker run` that `function new` lacks.
var dockerFlags = map[string]string{
	"e":       "write --env",
	"rm":      "leave it out: a container is always removed",
	"i":       "leave it out: a call has no terminal, and no input",
	"t":       "leave it out: a call has no terminal, and no input",
	"init":    "leave it out: a container always has an init process",
	"network": "name each server with --server HOST:PORT",
	"net":     "name each server with --server HOST:PORT",
}

// checkImageFlags refuses the flags that need an image without one, and the reverse.
func checkImageFlags(cmd *cobra.Command, o *wrap.Options) error {
	flags := cmd.Flags()
	if flags.Changed("entrypoint") {
		o.Entrypoint = new(flags.Lookup("entrypoint").Value.String())
	}

	for _, name := range []string{"image", "volume", "entrypoint", "workdir", "user"} {
		if flags.Changed(name) && o.Image == "" {
			return usagef("--%s needs the archive of an image, as in --image MOUNT/images/tools.tar", name)
		}
	}
	for _, refused := range notWithImage {
		if flags.Changed(refused[0]) && o.Image != "" {
			return usagef("--%s does not go with --image: %s", refused[0], refused[1])
		}
	}
	return nil
}

// refreshImage is refreshWrapped for a function with an image. It pins the present archive.
func refreshImage(log io.Writer, origin *wrap.Origin) error {
	if !origin.Archive.IsChanged() {
		return nil
	}

	err := origin.Repeat(func(o wrap.Options) error {
		f, _, err := writeWrapped(o)
		if err == nil {
			fmt.Fprintf(log, "brought %s up to date with %s\n", o.Name, readable(f.Image.String()))
			printWarnings(log, f.Warnings)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%s has changed, and the function cannot be written again: %w\nTo use the new image, run:\n  %s",
			readable(origin.Archive.Path), err, readable(origin.Line()))
	}
	return nil
}

// A mountOfFunction is the trial.Mount for the local function of that name: the mount that had its
// archive when it was written, or else any.
type mountOfFunction string

func (function mountOfFunction) Locate(inside string) string {
	table, _ := mountpoint.ReadTable() // without it, nothing counts as mounted
	folder, _ := filepath.Abs(string(function))
	if strings.HasSuffix(folder, ".go") {
		folder = filepath.Dir(folder)
	}

	if origin := wrap.ReadOrigin(folder); origin != nil && origin.Archive != nil {
		if _, mount := table.Locate(origin.Archive.Path); mount != "" {
			table = mountpoint.Table{mount: table[mount]}
		}
	}
	return table.Find(inside)
}

// imagePoll is how often a command asks how far the nodes have come with an image.
const imagePoll = 200 * time.Millisecond

// awaitImage shows the progress until a node has the image of a function, or none will get it. It
// then prints the state of each node, and reports whether the function can run.
func awaitImage(ctx context.Context, out io.Writer, name string) (canRun bool, err error) {
	shown := newLoggedProgress(false)
	for {
		d, err := call(ctx, admin.ShowFunction, admin.FunctionRequest{Trigger: name, Brief: true})
		if err != nil {
			return false, err
		}

		nodes := d.ImageOnNodes
		canRun = len(nodes) == 0 || slices.ContainsFunc(nodes, func(i funcapi.ImageOnNode) bool { return i.Ready })
		unpacking := slices.IndexFunc(nodes, funcapi.ImageOnNode.IsUnpacking)
		if canRun || unpacking < 0 {
			shown.clear()
			printImageOnNodes(out, nodes)
			return canRun, nil
		}

		shown.show("image", readable(nodes[unpacking].Text()))
		if err := fs.Sleep(ctx, imagePoll); err != nil {
			return false, err
		}
	}
}

// requireImage is awaitImage, with an error if no node can run the function.
func requireImage(ctx context.Context, out io.Writer, name string) error {
	canRun, err := awaitImage(ctx, out, name)
	if err == nil && !canRun {
		return fmt.Errorf("no node can use the image of %s, so its events wait; correct the above", readable(name))
	}
	return err
}

func hasImage(q *funcapi.InstallRequest) bool {
	spec, _ := script.Parse(q.Name, q.Files) // it may lack the values of its parameters
	return spec != nil && spec.Image != nil
}

func printImageOnNodes(out io.Writer, nodes []funcapi.ImageOnNode) {
	for _, i := range nodes {
		fmt.Fprintln(out, readable(i.Text()))
	}
}
