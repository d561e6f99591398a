package sandboxinit

import "maps"

// A progress is equal to an earlier one only if the processes of a container have produced nothing
// in between that could be a part of a result. A name or a flag cannot tell a log from a result.
type progress struct {
	changes string                 // the node's response to Message.AsksChanges
	files   map[uint64]fileVersion // those of the volumes that are open for writing, by inode
	filters map[string]thread      // the threads that wait for a pipe, in processes other than servers
}

// A fileVersion shows the writes that the kernel has yet to pass to the node.
type fileVersion struct{ size, modified int64 }

func readProgress(filters leftovers, view uint64) (p progress, err error) {
	p.files, p.filters = map[uint64]fileVersion{}, map[string]thread{}
	for _, f := range writtenFiles(view) {
		p.files[f.Ino] = fileVersion{f.Size, f.Mtim.Nano()}
	}
	for _, filter := range filters {
		for dir, t := range filter.threads {
			if t.activity == readingPipe {
				p.filters[dir] = t
			}
		}
	}

	p.changes, err = Message{AsksChanges: true}.ask()
	return p, err
}

func (p progress) equal(other progress) bool {
	return p.changes == other.changes && maps.Equal(p.files, other.files) && maps.Equal(p.filters, other.filters)
}
