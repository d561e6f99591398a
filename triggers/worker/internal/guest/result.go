package guest

import (
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

func (h *client) CreateResult(path string, from []string) (wake.HostFile, error) {
	f := &clientFile{h: h}
	err := h.derive(protocol.OpCreateResult, path, from, func(d *protocol.Decoder) {
		if len(d.Rest) > 0 {
			f.id = d.Uint()
		}
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (h *client) RestrictResult(path string, from []string) error {
	return h.derive(protocol.OpRestrictResult, path, from, nil)
}

func (h *client) derive(last protocol.Op, path string, from []string, get func(*protocol.Decoder)) error {
	if err := h.checked(path); err != nil {
		return err
	}
	if err := h.checked(from...); err != nil {
		return err
	}
	h.sources.Lock()
	defer h.sources.Unlock()
	for {
		n := sourcesInFrame(from)
		o := protocol.OpSources
		if n == len(from) {
			o = last
		}
		err := h.call(o, func(c *protocol.Conn) {
			c.PutString(path)
			c.PutUint(uint64(n))
			for _, source := range from[:n] {
				c.PutString(source)
			}
		}, get)
		if err != nil || o == last {
			return err
		}
		from = from[n:]
	}
}

// sourcesInFrame returns how many of the paths the next request carries.
func sourcesInFrame(from []string) int {
	size := 0
	for i, source := range from {
		size += len(source)
		if size > protocol.MaxData || i == protocol.MaxPage {
			return i
		}
	}
	return len(from)
}

func (h *client) MakeDir(path string, forResult bool) error {
	if err := h.checked(path); err != nil {
		return err
	}
	return h.call(protocol.OpMakeDir, func(c *protocol.Conn) {
		c.PutString(path)
		c.PutBool(forResult)
	}, nil)
}
