package host

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// The log of a call names the files that exist but were not shown to a program. Finding that out
// must not make the call conflict with changes to these files, so it is done in a transaction of
// its own. That has the rights of the function's owner, who reads the log, and is not confined.

// Peek returns those of the paths that exist, and the first few names in each of the directories.
// What the owner cannot find is left out.
func (h *Host) Peek(paths, dirs []string, limit int) (existing []string, names map[string][]string) {
	view := h.meta.Speculate(fs.SpeculateOptions{Cred: h.cred, Time: h.clock()})
	defer func() { _ = view.Close(context.WithoutCancel(h.ctx)) }() // otherwise the leader evicts it
	resolver := Resolver{
		Client: client.New(client.Options{Meta: view, Stripes: h.c.Stripes(), Clock: h.clock}),
		UID:    h.cred.UID,
	}

	for _, p := range paths {
		if _, err := resolver.Resolve(h.ctx, p, false); err == nil || h.wrote.Has(p) {
			existing = append(existing, p)
		}
	}

	names = map[string][]string{}
	for _, p := range dirs {
		dir, err := resolver.Resolve(h.ctx, p, true)
		if err != nil {
			continue
		}
		entries, _ := view.ReadDir(h.ctx, dir.Ino, "", limit)
		for _, e := range entries {
			names[p] = append(names[p], e.Name)
		}
	}
	return existing, names
}

// Owner returns the user as whom the function runs.
func (h *Host) Owner() uint32 { return h.cred.UID }
