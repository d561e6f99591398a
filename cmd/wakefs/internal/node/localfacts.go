package node

import (
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
)

// localFacts returns the state of the node's background tasks, disks and certificates.
func (n *Node) localFacts() diagnosis.Local {
	local := diagnosis.Local{
		Tasks: n.group.Failures(), Corrupt: n.servers.Corrupted(), Certificates: map[string]diagnosis.Validity{},
	}
	if n.publisher != nil {
		local.Publisher = n.publisher.Failure()
	}
	if m := n.front.Mount(); m != nil {
		local.UnseenWriters = m.UnseenWriters()
	}

	for _, s := range []*httpServer{&n.s3.httpServer, &n.web.httpServer} {
		if s.cert != nil {
			from, until := s.cert.Validity()
			local.Certificates["--"+s.flag+"-cert"] = diagnosis.Validity{From: from, Until: until}
		}
	}
	return local
}
