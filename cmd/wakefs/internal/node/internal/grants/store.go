// Package grants keeps what `wakefs function allow` has allowed on one node.
//
// A grant adds to the node's flags while it runs. It is recorded under the function that asked for
// it, and like a flag it serves every function that declares the same. A path may be private, so
// it serves only the functions of the same user and of root. Grants lie in the data
// directory and never in the metadata, which other machines can change.
//
// Invariants:
//
//   - The flags and the grants in effect have passed Options.Build together. A stored grant that no
//     longer passes is withheld, and the node runs without it.
//   - A change is durable before it takes effect.
//
// A Store is safe for concurrent use. Its lock is held while the functions of its Options run.
package grants

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/worker"
)

const (
	fileName    = "grants.json"
	maxFileSize = 64 << 20
)

// Options configure a Store. All are required.
type Options struct {
	Dir   disk.FS // the data directory
	Flags Settings
	// Build checks settings as the node checks its flags, and returns their programs.
	Build func(Settings) (*worker.Programs, error)
	// Apply puts them into effect.
	Apply func(Settings, *worker.Programs) error
	Log   *slog.Logger
}

// A Store holds the grants of a node.
type Store struct {
	o        Options
	settings atomic.Pointer[Settings]

	mu     sync.Mutex
	grants []admin.Grant // oldest first
	policy *policy       // in effect
}

// A policy is the flags with some rights.
type policy struct {
	settings Settings
	programs *worker.Programs
	withheld map[admin.Right]error
}

// Open reads the grants, and puts them into effect with the flags.
func Open(o Options) (*Store, error) {
	s := &Store{o: o}
	data, err := disk.ReadFile(o.Dir, fileName, maxFileSize)
	if err == nil {
		err = json.Unmarshal(data, &s.grants)
	}
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return nil, fmt.Errorf("cannot read %s in the data directory: %w; remove it, and allow the functions again", fileName, err)
	}

	p, err := s.policyOf(rightsOf(s.grants))
	if err != nil {
		return nil, err
	}
	for r, err := range p.withheld {
		o.Log.Warn("a grant is withheld; see `wakefs function allow --list`", "kind", r.Kind, "err", err)
	}
	return s, s.applyLocked(p)
}

func rightsOf(grants []admin.Grant) (rights []admin.Right) {
	for _, g := range grants {
		rights = append(rights, g.Right)
	}
	return rights
}

// policyOf withholds each right that does not pass together with those before it. An error is about
// the flags.
func (s *Store) policyOf(rights []admin.Right) (*policy, error) {
	if p, err := s.build(rights); err == nil {
		return p, nil
	}

	var passed []admin.Right
	withheld := make(map[admin.Right]error)
	for _, r := range rights {
		if _, err := s.build(append(passed, r)); err != nil {
			withheld[r] = err
		} else {
			passed = append(passed, r)
		}
	}

	p, err := s.build(passed)
	if err != nil {
		return nil, err
	}
	p.withheld = withheld
	return p, nil
}

func (s *Store) build(rights []admin.Right) (*policy, error) {
	settings, err := s.o.Flags.with(rights)
	if err != nil {
		return nil, err
	}
	programs, err := s.o.Build(settings)
	return &policy{settings: settings, programs: programs}, err
}

func (s *Store) applyLocked(p *policy) error {
	s.policy = p
	s.settings.Store(&p.settings)
	return s.o.Apply(p.settings, p.programs)
}

// replaceLocked stores grants and puts them into effect, unless a required right is withheld.
func (s *Store) replaceLocked(grants []admin.Grant, required []admin.Right) error {
	p, err := s.policyOf(rightsOf(grants))
	if err != nil {
		return err
	}
	for _, r := range required {
		if err := p.withheld[r]; err != nil {
			return err
		}
	}

	data, err := json.MarshalIndent(grants, "", "  ")
	if err != nil {
		return err
	}
	if err := disk.WriteFile(s.o.Dir, fileName, data); err != nil {
		return err
	}
	s.grants = grants
	return s.applyLocked(p)
}

// Settings returns what is in effect. It takes no lock. The caller must not change the lists.
func (s *Store) Settings() Settings { return *s.settings.Load() }

// Add grants all of the rights, or none. by names who grants them.
func (s *Store) Add(function string, rights []admin.Right, by string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	grants := slices.Clone(s.grants)
	for _, r := range rights {
		// Other users were not granted a new target of the path.
		grants = slices.DeleteFunc(grants, func(g admin.Grant) bool {
			return sameSubject(g.Right, r) && g.User != r.User && g.Target != r.Target
		})
		for i := range grants {
			if g := &grants[i]; sameSubject(g.Right, r) && g.User == r.User && g.Right != r {
				*g = admin.Grant{Right: r, Function: g.Function, By: by, Time: time.Now()}
			}
		}
		if !slices.ContainsFunc(grants, func(g admin.Grant) bool { return g.Function == function && g.Right == r }) {
			grants = append(grants, admin.Grant{Right: r, Function: function, By: by, Time: time.Now()})
		}
	}
	return s.replaceLocked(grants, rights)
}

// sameSubject reports whether one right replaces the other: a path has one target, and a node has
// one scratch directory.
func sameSubject(a, b admin.Right) bool {
	return a.Kind == b.Kind && (a.Value == b.Value || a.Kind == admin.GrantScratch)
}

// Revoke takes back what was granted for a function. It returns KindNotFound if nothing was.
func (s *Store) Revoke(function string) (out admin.Revoked, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var others []admin.Grant
	for _, g := range s.grants {
		if g.Function == function {
			out.Removed = append(out.Removed, g.Right)
		} else {
			others = append(others, g)
		}
	}
	if len(out.Removed) == 0 {
		return out, fs.Errorf("function", fs.KindNotFound, function,
			"this node has no grants for it; see `wakefs function allow --list`")
	}

	if err := s.replaceLocked(others, nil); err != nil {
		return out, err
	}
	out.Kept = s.keptLocked(out.Removed)
	return out, nil
}

// List returns the grants, oldest first.
func (s *Store) List() []admin.Grant {
	s.mu.Lock()
	defer s.mu.Unlock()

	list := slices.Clone(s.grants)
	for i := range list {
		if err := s.policy.check(list[i].Right); err != nil {
			list[i].Problem = err.Error()
		}
	}
	return list
}
