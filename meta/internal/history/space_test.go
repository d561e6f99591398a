package history

import "testing"

func TestMissingDisksCostNoHistoryWhileWritersHaveRoom(t *testing.T) {
	for free, evicts := range map[uint64]bool{10 << 30: false, 1 << 30: true} {
		s := Space{Capacity: 100 << 30, Free: free, Cheap: free, Partial: true}
		if got := s.shortfall(); (got > 0) != evicts {
			t.Errorf("with %d GiB free, history gives up %d bytes", free>>30, got)
		}
	}
}
