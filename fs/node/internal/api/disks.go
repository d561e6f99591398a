package api

// diskHandlers serve `wakefs disk`.
type diskHandlers struct{}

// DiskParts are the parts of a node that only the diskHandlers use.
type DiskParts struct{}

func (h *diskHandlers) bind(s *Server, p Parts) {}

func (h *diskHandlers) calls(forward *forwarder) map[string]call { return nil }
