package wire

import "github.com/wakefs/wakefs/fs"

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
	s := &metaSession{c: c, id: id, name: name, token: token[:], prefix: prefix(id, token[:], 0), seq: last + adoptGap}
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
