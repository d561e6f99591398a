// Package model tests where the features of wakefs meet. Three users and root take random steps
// through every way in, and a twin of their tree on the local disk says what must happen.
//
// Each seed has a world: a bucket of its own in a file system that all seeds share, and its twin. A
// step that changes files is made in both. Then the trees must be equal, and each judge checks its
// promise. Who may do what is always decided by the kernel, on the twin.
//
// Each way in has a file way_*.go with a table of kinds of step, which allKinds lists. The judges
// are in judge_*.go, together with the steps that only they need. world.act takes a step on both
// sides, and world.settle calls the judges that look at every change.
//
// The seeds of RunTeams have no twin. Their judge compares the kernel's answers on a mount with
// what the people of an office have meant; see way_teams.go.
//
// Each step has a line of shell that does the same, so that a failure can be pasted.
// testdata/shell.sh defines the commands in these lines.
package model

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// stepsPerSeed is the number of steps after which a seed begins no further kind.
const stepsPerSeed = 50

// Config describes a running file system. Its nodes must allow functions to run sh, and the users
// must be able to reach the mounts and Scratch.
type Config struct {
	Mounts  [2]string
	Data    string // the data directory of a node
	S3      string // the address of an S3 endpoint
	Console string // the address of a console
	Scratch string // an empty directory on a local disk that has ACLs
	// Wakefs runs a command against the node.
	Wakefs func(args ...string) (stdout, stderr string, code int)
	// WithToken connects as a machine that keeps its credentials in the directory state, and calls
	// use. If the node refuses the machine, it does nothing.
	WithToken func(token, state string, use func(Machine) error) error
	// Without matches the names of the kinds of step to leave out. It may be nil.
	Without *regexp.Regexp
}

// A Model runs seeds. It is safe for concurrent use.
type Model struct {
	Config
	kinds    []kind
	node     *wire.Admin
	accounts map[*user]*account
	worlds   atomic.Int64 // begun so far

	// counting is shared while a seed sets a quota. wakefs refuses to forget a file while it counts
	// the usage of any new quota, and one seed must not make the step of another fail.
	counting sync.RWMutex

	hasPeople bool       // ada and bob have accounts
	hashing   sync.Mutex // held while the console hashes a password
	verdicts  [must + 1]atomic.Int64

	mu          sync.Mutex
	offices     int // made so far
	idleOffices []*office
	colleagues  map[*user]*http.Client // the browsers of the offices' people
	succeeded   map[string]int         // steps that had an effect or a result, by kind
}

// New prepares the file system: it adds keys and functions.
func New(c Config) (*Model, error) {
	m := &Model{Config: c, node: admin.Dial(admin.Socket(c.Data)), succeeded: map[string]int{}}
	m.colleagues = map[*user]*http.Client{}
	for _, k := range allKinds() {
		if c.Without == nil || !c.Without.MatchString(k.name) {
			m.kinds = append(m.kinds, k)
			m.succeeded[k.name] = 0
		}
	}
	err := errors.Join(m.addAccounts(), m.deployFunctions())
	return m, err
}

// Close ends the connection to the node.
func (m *Model) Close() { m.node.Close() }

// Succeeded returns for each kind how many of its steps were allowed and did something.
func (m *Model) Succeeded() map[string]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.succeeded)
}

// Run takes the steps of a seed until one fails. It returns nil if none does.
func (m *Model) Run(seed uint64) *Failure {
	return m.newWorld(seed, testkit.Patience).run(m.randomSteps(seed))
}

// randomSteps returns the source of a seed's steps. They depend on the seed and the tree alone.
func (m *Model) randomSteps(seed uint64) func(*world) []step {
	c := &chooser{Rand: rand.New(rand.NewPCG(seed, 0))}
	return func(w *world) []step {
		c.tree = w.tree
		switch {
		case len(w.taken) == 0:
			return c.firstSteps()
		case len(w.taken) < stepsPerSeed:
			return c.steps(m.kinds)
		}
		return nil
	}
}

// wakefs runs a command that must succeed.
func (m *Model) wakefs(args ...string) (string, error) {
	stdout, stderr, code := m.Wakefs(args...)
	if code != 0 {
		return "", fmt.Errorf("wakefs %q: exit code %d: %s%s", args, code, stdout, stderr)
	}
	return stdout, nil
}

// mounted returns the path of a file of the file system in the first mount.
func (m *Model) mounted(elem ...string) string {
	return filepath.Join(m.Mounts[0], filepath.Join(elem...))
}

// makeFolder makes a folder whose mode the umask does not change.
func makeFolder(name string, mode os.FileMode) error {
	return errors.Join(os.MkdirAll(name, mode), os.Chmod(name, mode))
}

// await repeats check until it has no error, or until the time is over.
func await(limit time.Duration, check func() error) error {
	deadline := time.Now().Add(limit)
	for pause := time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		last := time.Now().After(deadline)
		err := check()
		if err == nil || last {
			return err
		}
		time.Sleep(pause)
	}
}
