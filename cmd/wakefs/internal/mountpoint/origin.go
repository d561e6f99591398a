package mountpoint

import (
	"encoding/json"
	"net"
	"time"
)

// Origin says how the process that serves a mount reaches its file system.
type Origin struct {
	Data  string `json:"data,omitempty"`  // the data directory of a node on this machine; or else
	Node  string `json:"node,omitempty"`  // the address of a node, and
	State string `json:"state,omitempty"` // the directory of the credentials, unless it is the default
}

// originTimeout is how long OriginOf waits for a process that is stopped.
const originTimeout = 2 * time.Second

// OriginOf asks the process that serves the mount at dir. The Origin is zero if that is another
// user's, or does not run.
func OriginOf(dir string) (origin Origin) {
	s, err := ServerOf(dir)
	if err != nil {
		return Origin{}
	}
	defer s.Close()

	c, connected := s.Conn.(*net.UnixConn)
	if !connected || !isTrusted(c) { // any user can take the name of a socket
		return Origin{}
	}

	_ = c.SetDeadline(time.Now().Add(originTimeout)) // sockets support deadlines
	if _, err := c.Write([]byte{msgOrigin}); err != nil || json.NewDecoder(c).Decode(&origin) != nil {
		return Origin{}
	}
	return origin
}

// All returns the mount points of wakefs on this machine.
func All() (dirs []string) {
	mounts, _ := wakefsMounts() // without the table, there are none
	for _, m := range mounts {
		dirs = append(dirs, m.Mountpoint)
	}
	return dirs
}
