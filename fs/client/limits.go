package client

// LimitRelayed sets how many stripes the node holds for other machines at once, at least one. It
// refuses further ones, which their writers then store themselves. Call it before any of them.
func (s *Stripes) LimitRelayed(stripes int) { s.store.LimitRelayed(stripes) }
