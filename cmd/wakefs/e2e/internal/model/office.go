package model

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// An office is the people of one seed of RunTeams: four users with accounts and functions, and two
// teams. Memberships belong to the whole file system, so seeds that run at once have different
// offices. An office is used again, because its accounts take long to make.
type office struct {
	number int
	people []*user
	gone   map[*user]bool // those who are removed
	roles  [4]string      // by person
}

// A party is one with whom a folder can be shared: a person or a team of an office, or everybody.
type party int

const (
	ann party = iota
	ben
	cat
	dan
	red
	blue
	everybody
)

var (
	partyNames = []string{"ann", "ben", "cat", "dan", "red", "blue", "everybody"}
	persons    = []party{ann, ben, cat, dan}
	teams      = []party{red, blue}
	// firstTeams are the memberships with which each seed begins.
	firstTeams = map[party][]party{ann: {red}, ben: {red, blue}, cat: {blue}}
)

func (p party) String() string { return partyNames[p] }

// administrator stands for root where a step needs a person.
const administrator party = -1

// anonymous is the group that a removed user's functions have.
const anonymous = 65534

// name returns what the console calls a person or a team.
func (o *office) name(p party) string { return fmt.Sprintf("%s%d", p, o.number) }

// id returns the user ID of a person, or the group ID of a team.
func (o *office) id(p party) int { return 10_000 + 10*o.number + int(p) }

func (o *office) user(p party) *user {
	if p == administrator {
		return root
	}
	return o.people[p]
}

// partiesOf returns a person, her teams, and everybody.
func (o *office) partiesOf(person party) []party {
	parties := []party{person, everybody}
	for _, team := range teams {
		if slices.Contains(o.people[person].groups, o.id(team)) {
			parties = append(parties, team)
		}
	}
	return parties
}

// enterOffice gives the world an office, in which ann and ben have homes in the world's folder.
func (w *world) enterOffice() error {
	w.mu.Lock()
	if n := len(w.idleOffices); n > 0 {
		w.office = w.idleOffices[n-1]
		w.idleOffices = w.idleOffices[:n-1]
	} else {
		w.offices++
		w.office = &office{number: w.offices, gone: map[*user]bool{}}
	}
	w.mu.Unlock()
	if w.office.people == nil {
		if err := w.furnishOffice(); err != nil {
			return err
		}
	}
	errs := make([]error, len(persons))
	var changing sync.WaitGroup // each change waits a second for all nodes
	for i, person := range persons {
		home := ""
		if person == ann || person == ben {
			home = w.shared(person.String())
		}
		w.office.roles[person] = roleUser
		changing.Go(func() { errs[i] = w.setTeams(person, firstTeams[person], home) })
	}
	changing.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	w.cleanups = append(w.cleanups, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.idleOffices = append(w.idleOffices, w.office)
		return nil
	})
	return nil
}

// furnishOffice makes the people of a new office, and their functions. They have no accounts yet.
func (w *world) furnishOffice() error {
	o := w.office
	var names []string
	for _, person := range persons {
		u := &user{name: o.name(person), uid: o.id(person), gid: o.id(person)}
		o.people = append(o.people, u)
		o.gone[u] = true
		names = append(names, u.name)
		if err := w.deployAgent(u, u.name, "//wake:on arrive /office-*/**/*.USER\n"); err != nil {
			return err
		}
	}
	return w.awaitLive(names...)
}

// setTeams puts a person into the given teams and no others. If she is removed, it adds her again.
// A home that is not "" is created.
func (w *world) setTeams(person party, in []party, home string) error {
	o := w.office
	u := o.people[person]
	groups := []string{}
	var gids []int
	for _, team := range in {
		groups = append(groups, fmt.Sprint(o.name(team), ":", o.id(team)))
		gids = append(gids, o.id(team))
	}
	request := map[string]any{"name": u.name, "groups": groups, "home": home, "role": o.roles[person]}
	w.mu.Lock()
	gone := o.gone[u]
	delete(o.gone, u)
	w.mu.Unlock()
	u.gid = u.uid
	u.groups = gids
	if !gone {
		_, err := admin.Call[admin.User](context.Background(), w.node, "user.set", request)
		return err
	}
	request["id"] = map[string]int{"uid": u.uid, "gid": u.uid}
	added, err := admin.Call[admin.User](context.Background(), w.node, "user.add", request)
	if err != nil {
		return err
	}
	browser := newBrowser()
	w.mu.Lock()
	w.colleagues[u] = browser
	w.mu.Unlock()
	return w.acceptInvitation(browser, &added)
}

// removePerson removes an account. The user ID then has the group that its functions get.
func (w *world) removePerson(person party) error {
	u := w.office.people[person]
	w.office.gone[u] = true
	u.gid = anonymous
	u.groups = nil
	_, err := admin.Call[admin.User](context.Background(), w.node, "user.remove", map[string]any{"name": u.name})
	return err
}

// browserOf returns the browser in which a user has logged in.
func (m *Model) browserOf(u *user) *http.Client {
	if a := m.accounts[u]; a != nil {
		return a.browser
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.colleagues[u]
}

func (m *Model) acceptInvitation(browser *http.Client, added *admin.User) error {
	_, query, _ := strings.Cut(added.Invitation, "?")
	target := url.URL{Scheme: "http", Host: m.Console, Path: "/invitation", RawQuery: query}
	form := url.Values{"password": {"correct horse"}, "again": {"correct horse"}}
	// The console limits how many passwords it hashes at once.
	m.hashing.Lock()
	defer m.hashing.Unlock()
	res, err := browser.PostForm(target.String(), form)
	if err != nil {
		return err
	}
	res.Body.Close()
	if res.StatusCode != http.StatusSeeOther {
		return fmt.Errorf("%s cannot accept the invitation: %s", added.Name, res.Status)
	}
	return nil
}

// awaitFunction returns when a user's function has nothing left to do, and all mounts show that.
func (w *world) awaitFunction(u *user) error { return w.awaitIdle(u.name) }

// awaitIdle waits until a function has handled its events, or all have if the name is empty.
func (w *world) awaitIdle(function string) error {
	q := admin.WaitRequest{Trigger: function, Timeout: w.timeout}
	_, err := admin.Call[struct{}](context.Background(), w.node, "trigger.wait", q)
	return err
}

// deployAgent saves a user's function, with further directives.
func (m *Model) deployAgent(u *user, name, directives string) error {
	script := []byte(strings.ReplaceAll(agentScript+directives, "USER", name))
	return errors.Join(makeFolder(m.mounted("requests", name), 0o755), u.do(func() error {
		return os.WriteFile(m.mounted("triggers", name+".go"), script, 0o644)
	}))
}
