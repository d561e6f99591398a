package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/trial"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/script"
)

func newTriggerBuild() *cobra.Command {
	o := build.Options{Pin: true}
	cmd := &cobra.Command{
		Use: "build SCRIPT", Short: "Compile a function that has //wake:compiled, with the Go on this machine",
		Long: `Compile a function that has the line //wake:compiled, and write NAME.build beside its script. Then
deploy the function with "wakefs function install ./NAME --allow". The nodes need no Go.

SCRIPT is a Go file, or the folder of a function. A function with libraries needs a folder of its
own, and those that its go.mod lacks are added there. The first build takes a minute or two.`,
		Example: "  wakefs function build fields && wakefs function install ./fields --allow",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			o.Log = cmd.ErrOrStderr()
			return buildScript(cmd.Context(), cmd.OutOrStdout(), a[0], o)
		},
	}
	addArchFlag(cmd, &o.Architectures)
	return cmd
}

func addArchFlag(cmd *cobra.Command, to *[]string) {
	cmd.Flags().StringSliceVar(to, "arch", script.Architectures(), "the processors to build a compiled function for")
	completeFlag(cmd, "arch", script.Architectures())
}

// buildScript builds the function at a local path, and writes what has changed into its folder.
func buildScript(ctx context.Context, out io.Writer, at string, o build.Options) error {
	local, err := trial.ReadScript(at)
	if err != nil {
		return err
	}
	dir := at
	if strings.HasSuffix(at, ".go") {
		dir = filepath.Dir(at)
	}

	o.Name, o.Files, o.Folder, o.Beside = local.Name, local.Files, local.Folder, dir
	r, err := build.Run(ctx, o)
	if err != nil {
		return err
	}

	if r.Files[script.ModuleFile] != o.Files[script.ModuleFile] {
		if local.Folder == "" {
			return fmt.Errorf("%s uses libraries, so it needs a folder of its own for their versions: "+
				"mkdir %[1]s && mv %[1]s.* %[1]s, and build that", o.Name)
		}
		for _, name := range []string{script.ModuleFile, "go.sum"} {
			if err := replaceFile(filepath.Join(local.Folder, name), []byte(r.Files[name])); err != nil {
				return err
			}
		}
		fmt.Fprintf(out, "added to go.mod: %s\n", cmp.Or(strings.Join(r.Pinned, ", "), "the modules that its libraries need"))
	}

	to := filepath.Join(dir, script.BuildFile(o.Name))
	if err := replaceFile(to, r.Content); err != nil {
		return err
	}
	fmt.Fprintf(out, "wrote %s (%s, for %s)\n", to, humanize.IBytes(uint64(len(r.Content))), strings.Join(o.Architectures, " and "))
	return nil
}

// replaceFile writes a file under another name first, since its folder may be in triggers.
func replaceFile(name string, content []byte) error {
	hidden := filepath.Join(filepath.Dir(name), "."+filepath.Base(name)+".part")
	if err := os.WriteFile(hidden, content, 0o644); err != nil {
		return errors.Join(err, os.RemoveAll(hidden))
	}
	return os.Rename(hidden, name)
}

// localBuilds are the builds that a command has made, by script.Build.ID. Whatever build a source
// ships is ignored, because nothing shows that it was made from that source.
type localBuilds map[string]*build.Result

// add builds a function if it is compiled, and returns its files.
func (l localBuilds) add(ctx context.Context, o build.Options) (map[string]string, error) {
	if !script.IsCompiled(o.Name, o.Files) {
		return o.Files, nil
	}
	r, err := build.Run(ctx, o)
	if err != nil {
		return nil, err
	}
	l[buildID(o.Name, r.Files)] = r
	return r.Files, nil
}

// of returns the build of a function, or nil if it is interpreted.
func (l localBuilds) of(name string, files map[string]string) *build.Result {
	return l[buildID(name, files)]
}

func buildID(name string, files map[string]string) string {
	if b := script.ParseBuild(files[script.BuildFile(name)]); b != nil {
		return b.ID()
	}
	return ""
}

// stage sends the build of a request to the leader, if it has one that will be written.
func (l localBuilds) stage(ctx context.Context, q *funcapi.InstallRequest) error {
	r := l.of(q.Name, q.Files)
	if r == nil || q.DryRun {
		return nil
	}

	const pieceSize = 4 << 20
	piece := admin.BuildPiece{ID: buildID(q.Name, q.Files)}
	for piece.Data = range slices.Chunk(r.Content, pieceSize) {
		if _, err := call(ctx, admin.StageBuild, piece); err != nil {
			return err
		}
		piece.Offset += len(piece.Data)
	}
	return nil
}
