package trust

import (
	"crypto/tls"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A first node whose volume is not mounted finds an empty data directory, and creates a new file
// system at its old address. Only its former peers know better, and their handshakes fail. So a
// node names the file system that it expects in its TLS hello, as an application protocol that no
// server selects. Anyone can send such a name, so it leads to a warning and to nothing else.
const expectsPrefix = "wakefs-expects:"

// expectationLife is how long an Expectation counts. Nodes dial their peers several times a second.
const expectationLife = 30 * time.Second

// An Expectation says that a node of another file system looks for one of its peers here.
type Expectation struct {
	System fs.SystemID
	From   string // the address that it connected from
	at     time.Time
}

// expects returns the application protocols for this node's TLS hello.
func (a *Authority) expects() []string {
	system := *a.system.Load()
	if system == "" {
		return nil
	}
	return []string{expectsPrefix + string(system)}
}

// noteExpectation records a hello that names another file system.
func (a *Authority) noteExpectation(hello *tls.ClientHelloInfo) {
	own := *a.system.Load()
	for _, name := range hello.SupportedProtos {
		system, found := strings.CutPrefix(name, expectsPrefix)
		if found && own != "" && fs.SystemID(system) != own {
			from := hello.Conn.RemoteAddr().String()
			a.expected.Store(&Expectation{System: fs.SystemID(printable(system)), From: from, at: time.Now()})
		}
	}
}

// Expected returns a recent Expectation, or nil. A node that has peers returns none: it has the
// file system that it was meant to have.
func (a *Authority) Expected() *Expectation {
	e := a.expected.Load()
	if e == nil || time.Since(e.at) > expectationLife || len(a.Nodes()) > 1 {
		return nil
	}
	return e
}
