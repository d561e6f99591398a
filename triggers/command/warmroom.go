package command

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs/sysmem"
)

// The cold sandboxes that wait are limited by their number, and the warm ones by their memory.
// Neither kind evicts the other.

const (
	// warmShare is the part of the machine's memory that warm sandboxes may hold while they wait.
	warmShare = 4
	// sandboxMemory is allowed for the init process, the mounts and the node's buffers, in bytes.
	sandboxMemory = 16 << 20
	// maxEvicted limits Kept.evicted.
	maxEvicted = 1024
)

// measure returns the bytes that a sandbox holds between programs.
func (p *Process) measure() int64 {
	s := &sampler{proc: p.dirs[0], tmp: -1, limits: p.limits, window: time.Now()}
	s.sample()
	return s.usage.Memory + sandboxMemory
}

// makeRoomLocked evicts others of its kind for a sandbox, and reports whether that fits then.
func (k *Kept) makeRoomLocked(s *sandbox) bool {
	others := slices.DeleteFunc(slices.Clone(k.asleep), func(other *sandbox) bool { return other.warm != s.warm })
	if !s.warm {
		if len(others) >= max(8, 2*runtime.NumCPU()) {
			k.removeLocked(slices.Index(k.asleep, others[0])).discard()
		}
		return true
	}

	free := k.roomLocked() - s.memory
	if free < 0 {
		k.noteEvictedLocked(s)
		return false
	}
	for _, other := range others {
		free -= other.memory
	}

	for free < 0 {
		i := chooseEvicted(others, s)
		evicted := k.removeLocked(slices.Index(k.asleep, others[i]))
		others, free = slices.Delete(others, i, i+1), free+evicted.memory
		k.noteEvictedLocked(evicted)
		evicted.discard()
	}
	return true
}

// roomLocked returns the bytes for all warm sandboxes that wait.
func (k *Kept) roomLocked() int64 {
	if k.warmRoom == 0 {
		total, _ := sysmem.ThisMachine().Measure()
		k.warmRoom = total / warmShare
	}
	return k.warmRoom
}

// chooseEvicted returns the index of a sandbox whose function has another, or else a random one.
// If functions get their files in turn, the oldest sandbox is the one that is needed next.
func chooseEvicted(waiting []*sandbox, added *sandbox) int {
	seen := map[purpose]bool{added.purpose: true}
	for i, s := range slices.Backward(waiting) {
		if seen[s.purpose] {
			return i
		}
		seen[s.purpose] = true
	}
	return rand.IntN(len(waiting))
}

func (k *Kept) noteEvictedLocked(s *sandbox) {
	if s.warm && !slices.Contains(k.evicted, s.purpose.version) {
		k.evicted = append(k.evicted[max(0, len(k.evicted)+1-maxEvicted):], s.purpose.version)
	}
}

// wasEvicted reports whether a version has lost a warm sandbox for lack of memory since its last
// call began.
func (k *Kept) wasEvicted(version string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	i := slices.Index(k.evicted, version)
	if i >= 0 {
		k.evicted = slices.Delete(k.evicted, i, i+1)
	}
	return i >= 0
}
