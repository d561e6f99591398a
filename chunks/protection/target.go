package protection

import "github.com/wakefs/wakefs/fs"

// Asked returns what a setting asks for, whatever the hardware.
func Asked(p fs.Protection) fs.Tolerance {
	p = p.WithDefaults()
	n := min(p.Failures, fs.MaxFailures)
	switch p.Against {
	case fs.DiskDomain:
		return fs.Tolerance{Disks: n}
	case fs.ZoneDomain:
		return fs.Tolerance{Disks: n, Nodes: n, Zones: n}
	}
	return fs.Tolerance{Disks: n, Nodes: n}
}

// Target returns what a setting asks for, as far as the servers allow: one disk, node or zone must
// remain. Lost and draining servers do not count. Failed and full ones do.
func Target(p fs.Protection, servers []fs.ServerInfo) fs.Tolerance {
	disks, nodes, zones := 0, map[string]bool{}, map[string]bool{}
	for i := range servers {
		if s := &servers[i]; !s.Lost && !s.Draining {
			disks++
			nodes[s.Node()], zones[s.Zone()] = true, true
		}
	}
	if disks == 0 {
		return fs.Tolerance{}
	}
	return least(Asked(p), fs.Tolerance{Disks: disks - 1, Nodes: len(nodes) - 1, Zones: len(zones) - 1})
}
