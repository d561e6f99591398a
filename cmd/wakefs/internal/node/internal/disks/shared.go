package disks

import "slices"

// SharedDevices returns the sets of disks that are on one file system of the host, as sorted paths.
func (l *Local) SharedDevices() (sets [][]string) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	bySystem := map[string][]string{}
	for id, system := range l.hostFS {
		bySystem[system] = append(bySystem[system], l.paths[id])
	}
	for _, paths := range bySystem {
		slices.Sort(paths)
		if len(paths) > 1 {
			sets = append(sets, paths)
		}
	}
	slices.SortFunc(sets, slices.Compare)
	return sets
}

// onOneDevice reports whether all disks of the cluster are on one file system of this host.
func (c *Cluster) onOneDevice() bool {
	c.updating.Lock()
	hasRemote := c.hasRemote
	c.updating.Unlock()
	ids := c.ids()
	return !hasRemote && (len(ids) == 0 || c.sharers(ids[0]) == uint64(len(ids)))
}
