package account

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// notes is a metadata service that has only notes, so that weeks pass quickly.
type notes struct {
	fs.Meta
	mu     sync.Mutex
	values map[string][]byte
}

func (n *notes) Note(_ context.Context, name string) ([]byte, error) {
	defer time.Sleep(time.Millisecond) // others get ahead
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.values[name], nil
}

func (n *notes) Propose(_ context.Context, tx *fs.Tx, _ fs.Wait) (fs.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := maps.Clone(n.values)
	for _, op := range tx.Ops {
		put := op.(*fs.PutNote)
		if !bytes.Equal(next[put.Name], put.Old) {
			return fs.Result{}, fs.KindConflict
		}
		next[put.Name] = put.Value
	}
	n.values = next
	return fs.Result{}, nil
}

// An authority can unseal only what begins with its name.
type authority string

func (a authority) Seal(_ string, b []byte) ([]byte, error) { return append([]byte(a), b...), nil }

func (a authority) Unseal(_ string, sealed []byte) ([]byte, error) {
	if b, ok := bytes.CutPrefix(sealed, []byte(a)); ok {
		return b, nil
	}
	return nil, fs.KindCorrupt
}

func open(m fs.Meta, a authority) *Store { return NewStore(m, a, accesskey.NewRing(m, a)) }

// onTwoNodes runs a test in virtual time.
func onTwoNodes(t *testing.T, f func(t *testing.T, ctx context.Context, one, two *Store)) {
	synctest.Test(t, func(t *testing.T) {
		m := &notes{values: map[string][]byte{}}
		f(t, t.Context(), open(m, ""), open(m, ""))
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var somePassword = Password{Hash: []byte{1}}

func TestWhatEndsALogin(t *testing.T) {
	logOut := func(n int) func(context.Context, *Store, *User, Token) error {
		return func(ctx context.Context, s *Store, u *User, login Token) error {
			for range n {
				if err := s.LogOut(ctx, u, login); err != nil {
					return err
				}
				login = u.NewLogin()
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		end        func(context.Context, *Store, *User, Token) error
		othersLast bool
	}{
		"a logout":     {logOut(1), true},
		"many logouts": {logOut(2 * maxLoggedOut), false},
		"time": {end: func(ctx context.Context, _ *Store, _ *User, _ Token) error {
			return fs.Sleep(ctx, LoginLife)
		}},
		"the logout of all": {end: func(ctx context.Context, s *Store, _ *User, _ Token) error {
			return s.LogOutAll(ctx)
		}},
		"a new password": {end: func(ctx context.Context, s *Store, u *User, _ Token) error {
			_, err := s.SetPassword(ctx, u, somePassword)
			return err
		}},
		"another user of the same name and ID": {end: func(ctx context.Context, s *Store, u *User, _ Token) error {
			must(s.Remove(ctx, u))
			_, err := s.SetPassword(ctx, must(s.Add(ctx, u.Name, &Identity{u.UID, u.UID}, Settings{})), somePassword)
			return err
		}},
	} {
		onTwoNodes(t, func(t *testing.T, ctx context.Context, one, two *Store) {
			holds := func(login Token) bool {
				return must(two.Find(ctx, func(d *Directory) *User { return d.LoggedIn(ParseToken(login.String())) })) != nil
			}
			must(two.Current(ctx))
			u := must(one.SetPassword(ctx, must(one.Add(ctx, "Ada@example.com", nil, Settings{})), somePassword))
			login, other := u.NewLogin(), u.NewLogin()
			if !holds(login) || holds(u.NewBrowser()) || holds(u.NewLink("/", time.Hour)) {
				t.Fatal("the other node refuses a login, or takes another token for one")
			}
			if err := c.end(ctx, one, u, login); err != nil || holds(login) || holds(other) != c.othersLast {
				t.Errorf("after %s (%v), the login holds: %v; another: %v", name, err, holds(login), holds(other))
			}
		})
	}
}

func TestInvitations(t *testing.T) {
	onTwoNodes(t, func(t *testing.T, ctx context.Context, one, two *Store) {
		u := must(one.Add(ctx, "a+b", nil, Settings{}))
		invite := func() Token {
			_, path, err := one.Invite(ctx, u)
			return ParseToken(must(url.Parse(must(path, err))).Query().Get("token"))
		}
		invited := func(t Token) *User { return must(two.Current(ctx)).Invited(t) }
		replaced, valid := invite(), invite()
		seen := invited(valid)
		if invited(replaced) != nil || seen == nil {
			t.Fatal("the wrong invitation holds")
		}
		must(one.SetPassword(ctx, seen, somePassword))
		if _, err := two.SetPassword(ctx, seen, somePassword); err == nil || invited(valid) != nil {
			t.Error("an invitation works twice")
		}
		late := invite()
		time.Sleep(7*24*time.Hour - time.Minute)
		if invited(late) == nil {
			t.Error("an invitation expires before its seven days are over")
		}
		time.Sleep(time.Minute)
		if invited(late) != nil {
			t.Error("an invitation does not expire")
		}
	})
}

// TestNoIDIsChosenTwice covers two nodes at once, removals, and a restore that loses the users.
func TestNoIDIsChosenTwice(t *testing.T) {
	onTwoNodes(t, func(t *testing.T, ctx context.Context, one, two *Store) {
		must(one.keys.Add(ctx, accesskey.Key{Name: "camera", UID: firstID + 5, GIDs: []uint32{0}, AllBuckets: true}))
		must(one.Remove(ctx, must(one.Add(ctx, "given", &Identity{firstID + 1, lastID}, Settings{}))))
		var adding sync.WaitGroup
		for i, s := range slices.Repeat([]*Store{one, two}, 5) {
			adding.Go(func() { must(s.Add(ctx, fmt.Sprint("u", i), nil, Settings{Groups: []string{fmt.Sprint("g", i)}})) })
		}
		adding.Wait()
		ids := []uint32{firstID + 1, firstID + 5}
		for _, u := range must(one.Current(ctx)).Users {
			ids = append(ids, u.GIDs...)
		}
		ids = append(ids, must(open(one.meta, "restored").Add(ctx, "u0", nil, Settings{})).UID)
		slices.Sort(ids)
		if len(slices.Compact(slices.Clone(ids))) != 23 {
			t.Errorf("the IDs are %v", ids)
		}
	})
}

func TestKeysFollowTheirUser(t *testing.T) {
	onTwoNodes(t, func(t *testing.T, ctx context.Context, one, two *Store) {
		u := must(one.Add(ctx, "ada", &Identity{1001, 1001}, Settings{Groups: []string{"lab:7"}}))
		own := must(one.AddKey(ctx, u, accesskey.Key{Name: "own", AllBuckets: true}))
		given := must(one.keys.Add(ctx, accesskey.Key{Name: "given", UID: 1001, GIDs: []uint32{7, 9}, AllBuckets: true}))
		other := must(one.keys.Add(ctx, accesskey.Key{Name: "other", UID: 1002, GIDs: []uint32{7}, AllBuckets: true}))
		expect := func(want string) {
			t.Helper()
			got := ""
			for _, k := range []accesskey.Key{own, given, other} {
				if k := must(two.keys.Lookup(ctx, k.ID)); k != nil {
					got += fmt.Sprint(k.UID, k.GIDs, k.ReadOnly, ";")
				}
			}
			if got != want {
				t.Errorf("the keys are %s, want %s", got, want)
			}
		}
		expect("1001 [1001 7] false;1001 [1001 7] false;1002 [7] false;")
		must(one.Set(ctx, u, Settings{Role: Viewer, Groups: []string{"8"}}))
		expect("1001 [1001 8] true;1001 [1001 8] true;1002 [7] false;")
		must(one.Set(ctx, u, Settings{Role: Administrator, Groups: []string{"lab"}}))
		if err := one.RecordKey(ctx, u, other.ID); err != nil {
			t.Fatal(err)
		}
		expect("1001 [1001 7] false;1001 [1001 7] false;1002 [7] false;")
		must(one.Set(ctx, u, Settings{Role: Member}))
		expect("1001 [1001 7] false;1001 [1001 7] false;") // she knows the secret of the other key
		must(one.Set(ctx, u, Settings{Role: Administrator}))
		expect("1001 [1001 7] false;1001 [1001 7] false;1002 [7] false;")
		other = must(one.keys.Add(ctx, accesskey.Key{Name: "foreign", UID: 1002, GIDs: []uint32{7}, AllBuckets: true}))

		var adding sync.WaitGroup
		for i := range 5 { // each comes before the removal, or fails
			adding.Go(func() { _, _ = two.AddKey(ctx, u, accesskey.Key{Name: fmt.Sprint(i), AllBuckets: true}) })
		}
		must(one.Remove(ctx, u))
		adding.Wait()
		expect("1002 [7] false;")
		if left := must(one.keys.List(ctx)); len(left) != 1 {
			t.Errorf("these keys are left: %v", left)
		}
	})
}

func TestRefusedUsers(t *testing.T) {
	onTwoNodes(t, func(t *testing.T, ctx context.Context, s, _ *Store) {
		must(s.Add(ctx, "kim", &Identity{1001, 100}, Settings{Groups: []string{"lab:7"}}))
		refused := func(name string, id *Identity, set Settings) {
			t.Helper()
			if _, err := s.Add(ctx, name, id, set); fs.KindOf(err) != fs.KindInvalid {
				t.Errorf("%q, %v, %v: %v", name, id, set, err)
			}
		}
		for _, name := range []string{"", "KIM", "lab", "root", "12", "..", "a/b", "a~b", "a b", "a\n", strings.Repeat("a", 65)} {
			refused(name, nil, Settings{})
		}
		for _, group := range []string{"lab:8", "other:7", "x:y", "kim", "4294967295"} {
			refused("new", nil, Settings{Groups: []string{group}})
		}
		refused("new", &Identity{65534, 1}, Settings{})
		refused("new", &Identity{0, 0}, Settings{})
		refused("new", &Identity{1001, 1}, Settings{})
		refused("new", nil, Settings{Role: "boss"})
		if d := must(s.Current(ctx)); len(d.Users) != 1 || len(d.Groups) != 1 || d.Named("\u212aim") != nil {
			t.Errorf("the directory is %+v", d)
		}
	})
}

// TestStoredForm reads a note and a login that Python's argon2-cffi and hmac have made.
func TestStoredForm(t *testing.T) {
	const note = `{"users": [{"name": "ada", "uid": 70000, "gids": [70000, 7], "role": "viewer",
		"secret": "SECRET", "login_epoch": 1, "password": {"passes": 2, "kib": 19456,
		"salt": "MDEyMzQ1Njc4OWFiY2RlZg==", "hash": "9w2sgotQuXivPhUX2UxdGRICIiopzFzjCaKjb7xjDcI="}}],
		"groups": {"lab": 7}}`
	d := must(open(&notes{values: map[string][]byte{"users": []byte(note)}}, "").Current(t.Context()))
	u := d.LoggedIn(ParseToken("ada~9999999999~ID~a79b43743ef67072ca1cfdf4fb08c12b"))
	if u == nil || u.UID != 70000 || u.Role != Viewer || d.GroupName(u.GIDs[1]) != "lab" {
		t.Fatalf("the user is %+v", u)
	}
	if !u.Password.Matches("cafe\u0301 au lait") || u.Password.Matches("cafe au lait") || (Password{}).Matches("") {
		t.Error("the wrong passwords match")
	}
}

func FuzzToken(f *testing.F) {
	signed := Token{Signer: "ada", Expires: 9999999999, ID: "ID"}
	signed.mac = signed.sum("secret", "link /a~b")
	f.Add(signed.String(), "link /a~b")
	f.Add(strings.Replace(signed.String(), "ID", "ID~link /a", 1), "b")
	f.Fuzz(func(t *testing.T, text, purpose string) {
		token := ParseToken(text)
		if token.Valid("secret", purpose) != (token == signed && purpose == "link /a~b") {
			t.Errorf("%q is misjudged for %q", text, purpose)
		}
	})
}

// Each bubble starts at the same time, so the second is a node whose clock is not ahead.
func TestClockThatIsAheadRevivesNoLogin(t *testing.T) {
	m := &notes{values: map[string][]byte{}}
	var ended Token
	synctest.Test(t, func(t *testing.T) {
		s, ctx := open(m, ""), t.Context()
		u := must(s.Add(ctx, "ada", &Identity{1001, 1001}, Settings{}))
		ended = u.NewLogin()
		must(0, s.LogOut(ctx, u, ended))
		time.Sleep(2 * LoginLife)
		must(0, s.LogOut(ctx, u, u.NewLogin()))
	})
	synctest.Test(t, func(t *testing.T) {
		if must(open(m, "").Current(t.Context())).LoggedIn(ended) != nil {
			t.Error("the login is valid again")
		}
	})
}
