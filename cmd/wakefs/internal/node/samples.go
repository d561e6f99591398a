package node

import (
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/script"
)

// WantedSamples returns the sample functions that Samples and Sample ask for, in display order.
func (c *Config) WantedSamples() []examples.Sample {
	names := slices.Clone(c.Sample)
	if c.Samples {
		names = append(names, sampleNames(examples.Samples())...)
	}
	return slices.DeleteFunc(examples.Library(), func(s examples.Sample) bool { return !slices.Contains(names, s.Name) })
}

func sampleNames(samples []examples.Sample) (names []string) {
	for _, s := range samples {
		names = append(names, s.Name)
	}
	return names
}

func (c *Config) checkSamples() error {
	known := sampleNames(examples.Library())
	for _, name := range c.Sample {
		if !slices.Contains(known, name) {
			return fs.BadConfig("--sample %s: there is no such sample%s; there are %s",
				name, script.DidYouMean(name, known), strings.Join(known, ", "))
		}
	}
	for _, s := range c.WantedSamples() {
		params, _ := script.Params(s.Name, s.Files()) // the samples are valid
		if i := slices.IndexFunc(params, func(p funcapi.Param) bool { return p.Required }); i >= 0 {
			return fs.BadConfig("--sample %s: it has no default for %s; start the node without it, "+
				"and run `wakefs function install %[1]s --set %[2]s=VALUE`", s.Name, params[i].Name)
		}
	}
	return nil
}

// installSamples creates the folder that each wanted sample watches, and its missing scripts.
func (n *Node) installSamples(ctx context.Context, owner *fs.Cred) error {
	exists := func(name string) bool {
		_, err := n.front.Files().Resolve(ctx, deploy.Dir+"/"+name, true)
		return err == nil
	}
	for _, s := range n.cfg.WantedSamples() {
		if exists(s.Name + "/" + s.Name + ".go") {
			continue // function install has put it into a folder
		}
		if len(s.Folders) > 0 {
			if _, err := n.front.Files().MkdirAll(ctx, owner, s.Folders[0], 0o755); err != nil {
				return err
			}
		}
		if s.Python != nil {
			if err := n.installScript(ctx, owner, s.Name+".py", s.Python); err != nil {
				return err
			}
		}
		if err := n.installScript(ctx, owner, s.Name+".go", s.Source); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) installScript(ctx context.Context, owner *fs.Cred, name string, source []byte) error {
	path := deploy.Dir + "/" + name
	if _, err := n.front.Files().Resolve(ctx, path, true); err == nil {
		return nil // the user may have edited it
	}
	return n.front.Files().WriteFile(ctx, owner, path, source, 0o644)
}
