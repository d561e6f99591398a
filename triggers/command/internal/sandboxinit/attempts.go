package sandboxinit

import (
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// A program need not print why it could not connect, so the kernel is asked whether one has tried.
// Without a network, a refused socket is the only sign, although the program may only have probed.
// With one, probes succeed, and the kernel counts what leads nowhere.

// An Attempt says whether a job has tried to reach a server that its sandbox does not offer.
type Attempt uint8

// The attempts.
const (
	NoAttempt Attempt = iota
	FailedAttempt
	UnknownAttempt // the kernel does not report refused sockets, or hides its counters
)

// attemptToConnect is called once after each job. A sandbox with a network runs only one job, so
// its counters are those of that job.
func (s *supervisor) attemptToConnect(n *Network) Attempt {
	switch {
	case s.hasRefusedSocket.Swap(false):
		return FailedAttempt
	case !n.Loopback && s.isListening:
		return NoAttempt
	case !n.Loopback:
		return UnknownAttempt
	}

	isCounted, err := countersAboveZero(slices.Contains(s.families, unix.AF_INET6))
	if err != nil {
		return UnknownAttempt
	}

	// The search for an unknown name asks a server on loopback, which is not there. A program that
	// waits for a server of its own fails to connect at first, but then succeeds.
	hasOwnServer := isCounted["TcpPassiveOpens"] && len(n.Listeners) == 0
	isLost := isCounted["IpOutNoRoutes"] || isCounted["Ip6OutNoRoutes"] || isCounted["UdpNoPorts"] || isCounted["Udp6NoPorts"]
	if isLost || isCounted["TcpAttemptFails"] && !hasOwnServer {
		return FailedAttempt
	}
	return NoAttempt
}

// countersAboveZero reads the counters of the network, under the names that nstat(8) gives them.
func countersAboveZero(hasIPv6 bool) (map[string]bool, error) {
	found := map[string]bool{}
	text, err := os.ReadFile("/proc/net/snmp")

	// A line of values follows each line of names. Both begin with the protocol.
	lines := strings.Split(string(text), "\n")
	for i := 1; i < len(lines); i += 2 {
		names, values := strings.Fields(lines[i-1]), strings.Fields(lines[i])
		for j := 1; j < min(len(names), len(values)); j++ {
			found[strings.TrimSuffix(names[0], ":")+names[j]] = values[j] != "0"
		}
	}
	if err != nil || !hasIPv6 {
		return found, err
	}

	text, err = os.ReadFile("/proc/net/snmp6")
	for pair := range slices.Chunk(strings.Fields(string(text)), 2) {
		found[pair[0]] = pair[len(pair)-1] != "0"
	}
	return found, err
}
