package image

import (
	"maps"
	"path"
	"slices"

	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

// Config is what an image says about how it runs.
type Config struct {
	Architecture         string // as GOARCH spells it
	Entrypoint, Cmd, Env []string
	User, WorkingDir     string
	Volumes              []string // folders that a container has even if no layer has them
}

// configOf reads an image's configuration as Docker does.
func configOf(architecture string, given *oci.ImageConfig) Config {
	c := Config{
		Architecture: architecture, Entrypoint: EntrypointOf(given.Entrypoint...), Cmd: given.Cmd, Env: given.Env,
		User: given.User, WorkingDir: given.WorkingDir,
	}
	for _, dir := range slices.Sorted(maps.Keys(given.Volumes)) {
		c.Volumes = append(c.Volumes, path.Join("/", dir))
	}
	return c
}

// EntrypointOf returns the entry point that some words stand for. One empty word means none.
func EntrypointOf(words ...string) []string {
	if len(words) == 1 && words[0] == "" {
		return nil
	}
	return words
}
