package dispatch

import "github.com/wakefs/wakefs/fs"

// WaitersFor returns the oldest event of each function that waits for the file at a path.
func (d *Dispatcher) WaitersFor(path string) []fs.InvocationID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.q.WaitersFor(path)
}
