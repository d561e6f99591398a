package wal

// Retire makes sure that no present file is written to again, and removes the spares. It returns
// the index of the last entry. Once a later one has been written, deleting the entries up to that
// index leaves none of their bytes, nor any older ones, in a file.
func (l *Log) Retire() (last uint64, err error) {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.RLock()
	l.retired, last = l.next, l.lastLocked()
	l.mu.RUnlock()
	return last, l.dropSparesLocked()
}
