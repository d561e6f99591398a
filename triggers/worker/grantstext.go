package worker

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file has the grants as text. They travel between nodes as the list of strings that release
// 0.10.0 reads and writes, and no other code takes those strings apart.

// flags has the beginning of the text of each kind, but for GrantProgram, which has none.
var flags = map[GrantKind]string{
	GrantProgramFile: "--allow-run ",
	GrantPath:        "--run-path ",
	GrantLoopback:    "--allow-loopback",
	GrantFiles:       "--allow-run-files",
	GrantScratch:     "--scratch DIR",
	GrantBuild:       "--compiled ",
	GrantImage:       "--image ",
	GrantTCP:         "--allow-tcp ",
}

// The beginnings of the other strings in the list.
const (
	noSandbox     = "--no-sandbox " // Grants.SandboxFailure
	unpacksImages = "--images"      // a leader of 0.10.0 expects it beside GrantFiles
	restricted    = "--restricted " // a path
	forUser       = "--for-user "   // a user ID, a space, and a restricted path or an image
	unusable      = "--unusable "   // another string, a line break and the reason
	unpacking     = "--unpacking "  // the string of an image, a line break and a percentage
)

// Flag returns the flag of `wakefs up` that gives a grant. It is "" for a build and for an image.
func (g Grant) Flag() string {
	switch g.Kind {
	case GrantBuild, GrantImage:
		return ""
	case GrantProgram:
		return flags[GrantProgramFile] + g.Name
	}
	return g.String()
}

func (g Grant) String() string {
	switch g.Kind {
	case GrantProgramFile:
		return flags[g.Kind] + g.Name + "=" + g.File
	case GrantBuild:
		return strings.TrimSuffix(fmt.Sprint(flags[g.Kind], g.Protocol, "/", g.Name), "/")
	case GrantImage:
		return fmt.Sprintf("%s%s %t %s", flags[g.Kind], g.Name, g.Scratch, g.File)
	}
	return flags[g.Kind] + g.Name
}

// parseGrant is the inverse of Grant.String. ok is false for a grant of a later release.
func parseGrant(text string) (g Grant, ok bool) {
	if !strings.HasPrefix(text, "--") {
		return Grant{Kind: GrantProgram, Name: text}, true
	}
	for kind, flag := range flags {
		if rest, found := strings.CutPrefix(text, flag); found && (rest == "" || strings.HasSuffix(flag, " ")) {
			g = Grant{Kind: kind, Name: rest}
		}
	}

	switch g.Kind {
	case GrantProgramFile:
		g.Name, g.File, ok = strings.Cut(g.Name, "=")
		return g, ok
	case GrantBuild:
		version, arch, _ := strings.Cut(g.Name, "/")
		protocol, err := strconv.Atoi(version)
		return Grant{Kind: GrantBuild, Name: arch, Protocol: protocol}, err == nil
	case GrantImage:
		words := strings.SplitN(g.Name, " ", 3)
		if len(words) < 3 {
			return g, false
		}
		return Grant{Kind: GrantImage, Name: words[0], Scratch: words[1] == "true", File: words[2]}, true
	}
	return g, g.Kind != 0
}

// MarshalJSON implements json.Marshaler.
func (gs Grants) MarshalJSON() ([]byte, error) {
	list := []string{}
	for i := range gs.List {
		list = append(list, gs.List[i].texts()...)
	}
	if gs.SandboxFailure != "" {
		list = append(list, noSandbox+gs.SandboxFailure)
	}
	if gs.Gives(Grant{Kind: GrantFiles}, 0) {
		list = append(list, unpacksImages)
	}
	return json.Marshal(list)
}

func (g *Granted) texts() (list []string) {
	withState := func(text string) string {
		switch {
		case g.Failure != "":
			return unusable + text + "\n" + g.Failure
		case g.Unpacking:
			return fmt.Sprint(unpacking, text, "\n", g.Percent)
		}
		return text
	}

	text := g.Grant.String()
	if g.Kind != GrantImage {
		list = append(list, withState(text))
	}
	if g.Kind != GrantImage && g.Restricted {
		list = append(list, restricted+text)
	}
	for _, user := range g.Users {
		own := fmt.Sprintf("%s%d %s", forUser, user, text)
		if g.Kind == GrantImage {
			own = withState(own)
		}
		list = append(list, own)
	}
	return list
}

// UnmarshalJSON implements json.Unmarshaler. It skips the grants of later releases.
func (gs *Grants) UnmarshalJSON(data []byte) error {
	var list []string
	if err := json.Unmarshal(data, &list); err != nil {
		return err
	}

	*gs = Grants{}
	for _, text := range list {
		if failure, ok := strings.CutPrefix(text, noSandbox); ok {
			gs.SandboxFailure = failure
		} else if g, ok := parseGranted(text); ok {
			gs.merge(g)
		}
	}
	return nil
}

// parseGranted returns what one string of the list says about a grant.
func parseGranted(text string) (g Granted, ok bool) {
	if rest, found := strings.CutPrefix(text, unusable); found {
		text, g.Failure, _ = strings.Cut(rest, "\n")
	} else if rest, found := strings.CutPrefix(text, unpacking); found {
		var percent string
		text, percent, _ = strings.Cut(rest, "\n")
		g.Unpacking = true
		g.Percent, _ = strconv.Atoi(percent) // it is only shown
	}

	text, g.Restricted = strings.CutPrefix(text, restricted)
	if rest, found := strings.CutPrefix(text, forUser); found {
		var id string
		id, text, _ = strings.Cut(rest, " ")
		user, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return g, false
		}
		g.Restricted = true
		g.Users = []uint32{uint32(user)}
	}

	g.Grant, ok = parseGrant(text)
	return g, ok
}

// merge adds what one string says. A path may have several, and an image has one for each user.
func (gs *Grants) merge(g Granted) {
	i := slices.IndexFunc(gs.List, func(had Granted) bool { return had.Grant == g.Grant })
	if i < 0 || g.Kind == GrantImage {
		gs.List = append(gs.List, g)
		return
	}

	had := &gs.List[i]
	had.Restricted = had.Restricted || g.Restricted
	had.Users = append(had.Users, g.Users...)
	had.Failure = cmp.Or(had.Failure, g.Failure)
}
