package worker

import "github.com/wakefs/wakefs/triggers/wake"

// This file has both sides of the calls that make results and their directories. A result may have
// more sources than fit into a frame, so opSources sends all but the last frame of them ahead.

// maxSourceBytes limits the paths of one result's sources, which the node holds in memory.
const maxSourceBytes = 64 << 20

// deriver and dirMaker are the optional interfaces of a wake.Host that package wake declares.
type deriver interface {
	CreateResult(path string, from []string) (wake.HostFile, error)
	RestrictResult(path string, from []string) error
}

type dirMaker interface {
	MakeDir(path string, forResult bool) error
}

func (h *client) CreateResult(path string, from []string) (wake.HostFile, error) {
	f := &clientFile{h: h}
	err := h.derive(opCreateResult, path, from, func(d *decoder) {
		if len(d.b) > 0 {
			f.id = d.uint()
		}
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (h *client) RestrictResult(path string, from []string) error {
	return h.derive(opRestrictResult, path, from, nil)
}

func (h *client) derive(last op, path string, from []string, get func(*decoder)) error {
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
		o := opSources
		if n == len(from) {
			o = last
		}
		err := h.call(o, func(c *conn) {
			c.putString(path)
			c.putUint(uint64(n))
			for _, source := range from[:n] {
				c.putString(source)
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
		if size > maxData || i == maxPage {
			return i
		}
	}
	return len(from)
}

func (s *server) onResult(o op, d *decoder) error {
	p := s.path(d)
	for range d.count() {
		source := s.path(d)
		s.sources = append(s.sources, source)
		s.sourceBytes += len(source)
		if err := s.countOp(); err != nil {
			return err
		}
	}
	if err := d.end(); err != nil {
		return err
	}
	tooMany := s.sourceBytes > maxSourceBytes
	if o == opSources && !tooMany {
		return nil
	}
	from := s.sources
	s.sources = nil
	s.sourceBytes = 0
	h, ok := s.host.(deriver)
	switch {
	case tooMany:
		return wake.ErrNameTooLong
	case !ok:
		return wake.ErrNotSupported
	case o == opRestrictResult:
		return h.RestrictResult(p, from)
	case len(s.files) >= maxOpen:
		return errTooManyOpen
	}
	f, err := h.CreateResult(p, from)
	if err != nil {
		return err
	}
	s.c.putUint(s.addFile(f, wake.OpenWrite))
	return nil
}

func (h *client) MakeDir(path string, forResult bool) error {
	if err := h.checked(path); err != nil {
		return err
	}
	return h.call(opMakeDir, func(c *conn) {
		c.putString(path)
		c.putBool(forResult)
	}, nil)
}

func (s *server) onMakeDir(d *decoder) error {
	p := s.path(d)
	forResult := d.bool()
	if err := d.end(); err != nil {
		return err
	}
	if h, ok := s.host.(dirMaker); ok {
		return h.MakeDir(p, forResult)
	}
	return s.host.Mkdir(p, 0o755)
}
