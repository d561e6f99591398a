package grants

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/script"
)

// keptLocked returns the flags and the grants in effect that give a function all or a part of the
// rights that it has lost.
func (s *Store) keptLocked(lost []admin.Right) (kept []admin.Grant) {
	flags := s.o.Flags
	var held []admin.Grant
	for _, r := range lost {
		if r.Kind != admin.GrantHTTP && flags.flagsGive(r) {
			kept = append(kept, admin.Grant{Right: r})
		}
	}
	for _, prefix := range flags.HTTP {
		held = append(held, admin.Grant{Right: admin.Right{Kind: admin.GrantHTTP, Value: prefix}})
	}

	for _, g := range append(held, s.grants...) {
		serves := slices.ContainsFunc(lost, func(r admin.Right) bool { return overlaps(g.Right, r) })
		if serves && s.policy.withheld[g.Right] == nil {
			kept = append(kept, g)
		}
	}
	return kept
}

// overlaps reports whether a right that the node holds serves a function that asks for another, at
// least in part.
func overlaps(held, asked admin.Right) bool {
	switch {
	case asked.Kind == admin.GrantLoopback && held.Kind == admin.GrantTCP:
		return true
	case asked.Kind == admin.GrantHTTP && held.Kind == admin.GrantHTTP:
		return prefixesOverlap(held.Value, asked.Value)
	}
	return sameSubject(held, asked) && (asked.User == held.User || asked.User == 0)
}

// prefixesOverlap reports whether a URL can be covered by both prefixes. held may be "public".
func prefixesOverlap(held, asked string) bool {
	a, err := script.ParsePrefix(asked)
	if err != nil {
		return false
	}
	if held == "public" { // a name may have any address
		address, err := netip.ParseAddr(a.Host)
		return err != nil && a.Host != "localhost" || address.IsGlobalUnicast() && !address.IsPrivate()
	}
	h, err := script.ParsePrefix(held)
	if err != nil {
		return false
	}

	// What they have in common has the narrower host and the longer path.
	common := a
	if strings.HasPrefix(a.Host, "*") && strings.HasSuffix(h.Host, a.Host[1:]) {
		common.Host = h.Host
	}
	if len(h.Path) > len(a.Path) {
		common.Path = h.Path
	}
	return install.PrefixesContain([]string{held}, common.String()) &&
		install.PrefixesContain([]string{asked}, common.String())
}
