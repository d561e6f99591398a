package grants

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/script"
)

// Settings say what a node allows functions.
type Settings struct {
	// These are the node's flags, to which grants add.
	Run, RunPath    []string
	HTTP, TCP       []string
	Loopback, Files bool
	Scratch         string

	// These come only from grants; see worker.Programs.AllowDeclared.
	Programs []string
	Paths    map[string]string
	Users    map[string][]uint32 // by path
}

// with returns the settings that result from adding rights to the flags s.
func (s Settings) with(rights []admin.Right) (Settings, error) {
	next := s
	next.Paths = make(map[string]string)
	next.Users = make(map[string][]uint32)

	for _, r := range rights {
		if s.flagsGive(r) {
			continue
		}
		if err := next.add(r); err != nil {
			return s, err
		}
	}
	return next, nil
}

func (s *Settings) add(r admin.Right) (err error) {
	addTo := func(list *[]string) {
		if !slices.Contains(*list, r.Value) {
			*list = append(slices.Clip(*list), r.Value)
		}
	}

	switch r.Kind {
	case admin.GrantRun:
		if strings.Contains(r.Value, "=") {
			addTo(&s.Programs)
		} else {
			addTo(&s.Run)
		}
	case admin.GrantPath:
		s.Paths[r.Value] = r.Target
		s.Users[r.Value] = append(s.Users[r.Value], r.User)
	case admin.GrantRunFiles:
		s.Files = true
	case admin.GrantLoopback:
		s.Loopback = true
	case admin.GrantScratch:
		s.Scratch = r.Value
	case admin.GrantHTTP:
		_, err = script.ParsePrefix(r.Value)
		addTo(&s.HTTP)
	case admin.GrantTCP:
		_, err = script.ParseDestination(r.Value)
		addTo(&s.TCP)
	default:
		err = fmt.Errorf("this release does not know grants of the kind %q", r.Kind)
	}
	return err
}

// flagsGive reports whether the flags s make a grant unnecessary.
func (s Settings) flagsGive(r admin.Right) bool {
	switch r.Kind {
	case admin.GrantRun:
		return slices.ContainsFunc(s.Run, func(program string) bool {
			return program == r.Value || strings.HasPrefix(program, r.Value+"=")
		})
	case admin.GrantPath:
		return slices.Contains(s.RunPath, r.Value)
	case admin.GrantRunFiles:
		return s.Files
	case admin.GrantLoopback:
		return s.Loopback || len(s.TCP) > 0
	case admin.GrantScratch:
		return s.Scratch != ""
	case admin.GrantHTTP:
		// Neither a wildcard nor "public" reaches a host with a private address.
		named := slices.DeleteFunc(slices.Clone(s.HTTP), func(prefix string) bool { return strings.Contains(prefix, "//*") })
		return slices.Contains(s.HTTP, r.Value) || install.PrefixesContain(named, r.Value)
	case admin.GrantTCP:
		return slices.Contains(s.TCP, r.Value)
	}
	return false
}
