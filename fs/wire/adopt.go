package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// adoptGap is the number of Seqs that an adopted session skips. Its calls to the local service may
// still be assigned Seqs if that node becomes leader again, and the two must not collide.
const adoptGap = 256

// Adopt takes over a session that was opened directly with the service in this process, after that
// node has lost leadership. The session continues with the current leader.
//
// key is the servers' SessionKey. last is the last Seq that the session assigned: a Tx that reused
// a Seq would be mistaken for a duplicate of one that was already applied.
func (c *MetaClient) Adopt(id fs.SessionID, name string, key []byte, last fs.Seq) fs.Meta {
	token := (&sessions{key: key}).token(id)
	return c.adopt(id, name, token[:], last+adoptGap)
}

// Resume returns the session of a process that has exited, given the result of its method Token.
// The caller must number its Txs itself. If the session has ended, requests fail with KindStale.
func (c *MetaClient) Resume(_ context.Context, id fs.SessionID, name string, token []byte) (fs.Meta, error) {
	return c.adopt(id, name, token, 0), nil
}

// Token returns the proof that the session is the caller's.
func (s *metaSession) Token() []byte { return s.token }

func (c *MetaClient) adopt(id fs.SessionID, name string, token []byte, last fs.Seq) fs.Meta {
	s := &metaSession{c: c, id: id, name: name, token: token, prefix: prefix(id, token, 0), seq: last}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions[s] = struct{}{}
	return s
}

// Has reports whether m is a session of this client.
func (c *MetaClient) Has(m fs.Meta) bool {
	s, ok := m.(*metaSession)
	return ok && s.c == c
}
