package sandboxinit

import (
	"os"
	"strings"
)

// A program need not print why it could not connect, so the kernel is asked whether one has tried.

// An Attempt says whether a job has tried to reach a server that its sandbox does not offer.
type Attempt uint8

// The attempts.
const (
	NoAttempt        Attempt = iota
	RefusedSocket            // it may only have probed what the machine has
	FailedConnection         // it had TCP, and a name or a connection led nowhere
	UnknownAttempt           // the kernel does not report refused sockets, or hides its counters
)

// attemptToConnect is called once after each job. A sandbox with TCP runs only one job, so its
// counters are those of that job.
func (s *supervisor) attemptToConnect(n *Network) Attempt {
	refusedIPv4, refusedIPv6 := s.refusedIPv4.Swap(false), s.refusedIPv6.Swap(false)
	if s.hasTCP {
		text, err := os.ReadFile("/proc/net/snmp")
		if err != nil {
			return UnknownAttempt
		}

		// A program that waits for a server of its own fails to connect at first, but then succeeds.
		// The search for an unknown name ends with a refused socket for UDP.
		isCounted := countersAboveZero(string(text))
		hasOwnServer := isCounted["Tcp:PassiveOpens"] && len(n.Listeners) == 0
		if refusedIPv4 || isCounted["Ip:OutNoRoutes"] || isCounted["Tcp:AttemptFails"] && !hasOwnServer {
			return FailedConnection
		}
	}

	switch {
	case refusedIPv4 || refusedIPv6:
		return RefusedSocket
	case !s.isListening:
		return UnknownAttempt
	}
	return NoAttempt
}

// countersAboveZero reads the format of proc_net(5), in which a line of values follows each line of
// names. Both lines begin with the protocol.
func countersAboveZero(text string) map[string]bool {
	found := map[string]bool{}
	lines := strings.Split(text, "\n")
	for i := 1; i < len(lines); i += 2 {
		names, values := strings.Fields(lines[i-1]), strings.Fields(lines[i])
		for j := 1; j < min(len(names), len(values)); j++ {
			found[names[0]+names[j]] = values[j] != "0"
		}
	}
	return found
}
