package meta

// SessionName returns the name under which the session was opened. A wire.Server tells the requests
// of users from background work by it.
func (svc *service) SessionName() string { return svc.current.Load().name }
