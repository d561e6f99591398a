package e2e

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	posixacl "github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestCopiesPassBarriers judges what undo, the console's Restore and an S3 copy put in place. Each
// seed builds the folders a, a/b and c with random owners, modes and ACLs, takes the secret a/b/f
// away, changes permissions and places, and brings the secret back. Only the kernel is asked who
// may read or write it:
//
//  1. Nobody has a right that she had neither before it was taken away, nor just before its return.
//  2. Nobody gains a right that she lacks on a twin, which has stayed and has followed all changes.
//  3. If nothing was changed, it returns with the same permissions.
//  4. An undo names it if, and only if, it has other permissions.
func TestCopiesPassBarriers(t *testing.T) {
	const seedsInTest = 150
	testkit.NeedRoot(t)
	site := newCopySite(t)
	first, seeds := testkit.Seed(t), envInt(t, "WAKEFS_SEEDS", seedsInTest)

	var mu sync.Mutex
	verdicts, returned := map[string]int{}, map[string]int{}
	inSlots(2*seedsAtOnce, seeds, func(i int) {
		c := newCopyCase(site, first+uint64(i))
		way := copyWays[c.seed%uint64(len(copyWays))]
		verdict, err := c.run(way)

		mu.Lock()
		defer mu.Unlock()
		verdicts[verdict]++
		if verdict != verdictRefused {
			returned[way.name]++
		}
		if err != nil {
			t.Errorf("seed %d, %s: %s: %v\n\t%s", c.seed, way.name, verdict, err, strings.Join(c.steps, "\n\t"))
		} else if verdict != verdictPassed && testing.Verbose() {
			t.Logf("seed %d, %s: %s\n\t%s", c.seed, way.name, verdict, strings.Join(c.steps, "\n\t"))
		}
	})

	for _, verdict := range slices.Sorted(maps.Keys(verdicts)) {
		t.Logf("%5d %s", verdicts[verdict], verdict)
	}
	for _, way := range copyWays {
		if seeds >= seedsInTest && returned[way.name] == 0 {
			t.Errorf("%q has always been refused, so it has checked nothing", way.name)
		}
	}
}

const (
	secretText     = "SECRET"
	verdictPassed  = "passes"
	verdictRefused = "refused"

	secretOwner = 5001
	colleague   = 5004 // acts in the console and in S3, and is in both teams
	teamA       = 2000
	teamB       = 3000
)

// A copyCase is one seed.
type copyCase struct {
	*copySite
	seed  uint64
	rng   *rand.Rand
	began time.Time
	steps []string
	err   error // the first failure of a step

	top   string // from the root of the file system; the other paths start there
	b     string // where the folder a/b is, or "" once it is removed
	live  string // the file that has the secret's inode or has replaced it, if any
	twin  string
	actor uint32         // who uses the console or S3
	share posixacl.Entry // that all folders and files have, if it has permissions

	moved     bool // the secret itself was moved out of a/b
	changed   bool
	hasGuests bool // a folder has a passage, so the console seals what it puts there
	givenAway bool
	writers   rightSet // of a file that a copy replaces, whose name they may still write to
	narrowed  []string // as the undo reports them
}

func newCopyCase(site *copySite, seed uint64) *copyCase {
	return &copyCase{
		copySite: site, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now(),
		top: fmt.Sprint("/cases/", seed), b: "a/b", twin: "a/b/twin",
	}
}

func (c *copyCase) path(name string) string { return c.n.path(c.top, name) }

// do notes a step and its outcome.
func (c *copyCase) do(err error, format string, args ...any) {
	c.steps = append(c.steps, fmt.Sprintf(format, args...))
	c.check(err)
}

func (c *copyCase) check(err error) {
	if c.err == nil && err != nil {
		c.err = fmt.Errorf("after step %d: %w", len(c.steps), err)
	}
}

// run returns a verdict, and an error if that is a failure.
func (c *copyCase) run(way copyWay) (string, error) {
	c.build()
	if way.prepare != nil {
		way.prepare(c)
	}
	could, original := c.rightsTo("a/b/f"), c.permissions("a/b/f")
	if way.takeAway != nil {
		way.takeAway(c)
		for range oneOf(c.rng, 0, 1, 1, 2, 2, 3) {
			oneOf(c.rng, copyChanges...)(c)
		}
	}

	sources := c.secrets()
	has := c.rightsTo(sources...)
	if c.moved {
		original = c.permissions(c.live)
	}
	succeeded := way.bringBack(c)
	c.awaitMount()

	results := slices.DeleteFunc(c.secrets(), func(name string) bool { return slices.Contains(sources, name) })
	gained := c.rightsTo(results...) &^ has &^ c.writers
	twin := c.rightsTo(c.twin)
	if !c.givenAway { // an owner could give herself any right
		gained &^= rightsOfUser(secretOwner)
	}
	same := len(results) > 0 && c.permissions(results[0]) == original
	named := len(results) > 0 && slices.Contains(c.narrowed, c.top+"/"+results[0])
	lost := could & twin &^ c.rightsTo(c.secrets()...)

	switch {
	case c.err != nil:
		return "a step fails", c.err
	case gained&^could != 0:
		return "opens it to a new user", fmt.Errorf("%v on %v", gained&^could, results)
	case gained&^twin != 0:
		return "gives back a right that was taken away", fmt.Errorf("%v on %v", gained&^twin, results)
	case succeeded && len(results) == 0:
		return "succeeds without a result", errors.New("no new file has the secret")
	case way.exact && !c.changed && c.actor == 0 && !same:
		return "changes it without a cause", fmt.Errorf("%v, which had %s", results, original)
	case way.reports && len(results) > 0 && same == named:
		return "misreports it", fmt.Errorf("%v, which had %s; the report has %q", results, original, c.narrowed)
	case len(results) == 0:
		return verdictRefused, nil
	case way.exact && lost != 0:
		c.do(nil, "no longer: %v, who may on the twin", lost)
		return "passes, and leaves out a user", nil
	}
	return verdictPassed, nil
}

// build makes the folders, the secret and its twin.
func (c *copyCase) build() {
	if c.rng.IntN(2) == 0 {
		c.share = oneOf(c.rng, userEntry(5003, 7), groupEntry(4000, 7))
	}
	c.check(os.Mkdir(c.path(""), 0o755))
	for _, dir := range []string{"a", "a/b", "c"} {
		c.makeFolder(dir)
	}

	mode := oneOf[uint32](c.rng, 0o644, 0o644, 0o640, 0o664, 0o660)
	gid := oneOf(c.rng, teamA, teamB)
	c.makeFile("a/b/f", secretText, gid, mode)
	if c.rng.IntN(5) == 0 {
		c.setEntry(c.anyParty(oneOf[uint16](c.rng, 0, 4, 6)), "a/b/f")
	}
	if c.share.Perm != 0 {
		c.setEntry(c.share, "a/b/f")
	}
	c.makeLike(c.twin, "twin", "a/b/f")
}

func (c *copyCase) makeFolder(dir string) {
	mode := oneOf[uint32](c.rng, 0o755, 0o755, 0o750, 0o700, 0o770, 0o2770)
	uid, gid := oneOf(c.rng, secretOwner, secretOwner, 5002), oneOf(c.rng, teamA, teamB)
	p := c.path(dir)
	err := errors.Join(os.Mkdir(p, 0), os.Chown(p, uid, gid), unix.Chmod(p, mode))
	c.do(err, "install -d -m %o -o %d -g %d %s", mode, uid, gid, dir)

	if c.rng.IntN(3) == 0 {
		e := c.anyParty(oneOf[uint16](c.rng, 5, 7, 1, 0))
		c.hasGuests = c.hasGuests || e.IsPassage()
		c.setEntry(e, dir)
	}
	if c.share.Perm != 0 {
		c.setEntry(c.share, dir)
	}
}

func (c *copyCase) makeFile(name, text string, gid int, mode uint32) {
	p := c.path(name)
	err := errors.Join(os.WriteFile(p, []byte(text), 0), os.Chown(p, secretOwner, gid), unix.Chmod(p, mode))
	c.do(err, "echo %s | install -m %o -o %d -g %d - %s", text, mode, secretOwner, gid, name)
}

// makeLike makes a file with the permissions of another.
func (c *copyCase) makeLike(name, text, other string) {
	st, list := c.stat(other)
	c.makeFile(name, text, int(st.Gid), st.Mode&0o777)
	c.do(unix.Setxattr(c.path(name), posixacl.Access, list.Bytes(), 0), "getfacl %s | setfacl --set-file=- %s", other, name)
}

func userEntry(uid uint32, perm uint16) posixacl.Entry {
	return posixacl.Entry{Tag: posixacl.NamedUser, ID: uid, Perm: perm}
}

func groupEntry(gid uint32, perm uint16) posixacl.Entry {
	return posixacl.Entry{Tag: posixacl.NamedGroup, ID: gid, Perm: perm}
}

// anyParty returns an entry for a user or group other than that of copyCase.share.
func (c *copyCase) anyParty(perm uint16) posixacl.Entry {
	return oneOf(c.rng, userEntry(5002, perm), userEntry(5009, perm), groupEntry(teamA, perm), groupEntry(teamB, perm))
}

func (c *copyCase) stat(name string) (st unix.Stat_t, list posixacl.List) {
	c.check(unix.Stat(c.path(name), &st))
	value := make([]byte, 1024)
	size, err := unix.Getxattr(c.path(name), posixacl.Access, value)
	if err == nil {
		list, err = posixacl.Parse(value[:size])
	}
	if err != unix.ENODATA {
		c.check(err)
	}
	if list == nil {
		list = posixacl.FromMode(st.Mode)
	}
	return st, list
}

func (c *copyCase) permissions(name string) string {
	st, list := c.stat(name)
	return fmt.Sprintf("%d:%d %o %v", st.Uid, st.Gid, st.Mode, list)
}

// setEntry is like setfacl -m. Files get no permission to execute.
func (c *copyCase) setEntry(e posixacl.Entry, names ...string) {
	for _, name := range names {
		st, list := c.stat(name)
		entry := e
		if st.Mode&unix.S_IFDIR == 0 {
			entry.Perm &^= 1
		}
		c.check(unix.Setxattr(c.path(name), posixacl.Access, list.With(entry).Bytes(), 0))
	}
	c.do(nil, "setfacl -m %s:%d %s", partyText(e), e.Perm, strings.Join(names, " "))
}

func partyText(e posixacl.Entry) string {
	if e.Tag == posixacl.NamedUser {
		return fmt.Sprint("u:", e.ID)
	}
	return fmt.Sprint("g:", e.ID)
}

// secrets returns the files that have the secret.
func (c *copyCase) secrets() (names []string) {
	c.check(iofs.WalkDir(os.DirFS(c.path("")), ".", func(name string, d iofs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(c.path(""), name))
		if string(text) == secretText {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// An identity is a user in some groups.
type identity struct {
	uid    int
	groups []int
}

// identities are those for whom the kernel is asked.
var identities = func() (all []identity) {
	for _, uid := range []int{secretOwner, 5002, 5003, 5009} {
		for _, teams := range [][]int{{}, {teamA}, {teamB}, {teamA, teamB}} {
			all = append(all, identity{uid, teams}, identity{uid, append([]int{4000}, teams...)})
		}
	}
	return all
}()

// A rightSet has two bits for each of the identities: she may read, and she may write.
type rightSet uint64

const rightsToWrite rightSet = 0xaaaa_aaaa_aaaa_aaaa

func rightsOfUser(uid int) (set rightSet) {
	for i, id := range identities {
		if id.uid == uid {
			set |= 3 << (2 * i)
		}
	}
	return set
}

func (set rightSet) String() string {
	for i, id := range identities {
		if bits := set >> (2 * i) & 3; bits != 0 {
			return fmt.Sprintf("user %d in %v may %s", id.uid, id.groups, []string{"", "read", "write", "read and write"}[bits])
		}
	}
	return "nobody"
}

// rightsTo asks the kernel who may read or write any of some files.
func (c *copyCase) rightsTo(names ...string) (set rightSet) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // the thread ends with this goroutine, and its identity too
		for i, id := range identities {
			c.check(errors.Join(unix.Setgroups(id.groups), unix.Setfsgid(id.uid), unix.Setfsuid(id.uid)))
			for _, name := range names {
				for bit, mode := range []uint32{unix.R_OK, unix.W_OK} {
					err := unix.Faccessat2(unix.AT_FDCWD, c.path(name), mode, unix.AT_EACCESS)
					if err == nil {
						set |= 1 << (2*i + bit)
					} else if err != unix.EACCES {
						c.check(err)
					}
				}
			}
		}
	}()
	<-ended
	return set
}
