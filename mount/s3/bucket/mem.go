package bucket

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// Mem is a Bucket in memory. It has no goroutines or channels, so it works in and across the
// bubbles of testing/synctest.
type Mem struct {
	mu      sync.Mutex
	objects map[string]memObject
}

var _ Bucket = (*Mem)(nil)

type memObject struct {
	data     []byte // immutable
	modified time.Time
}

// NewMem returns an empty bucket.
func NewMem() *Mem { return &Mem{objects: map[string]memObject{}} }

// Put implements Bucket.
func (m *Mem) Put(ctx context.Context, name string, data []byte) error {
	if err := checkCall(ctx, opPut, name); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[name] = memObject{data: slices.Clone(data), modified: time.Now()}
	return nil
}

func (m *Mem) content(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o, ok := m.objects[name]
	if !ok {
		return nil, missing().of(opGet, name)
	}
	return o.data, nil
}

// Get implements Bucket.
func (m *Mem) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := checkCall(ctx, opGet, name); err != nil {
		return nil, err
	}
	data, err := m.content(name)
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, tooLarge(limit).of(opGet, name)
	}
	return slices.Clone(data), nil
}

// GetRange implements Bucket.
func (m *Mem) GetRange(ctx context.Context, name string, off int64, into []byte) error {
	if err := checkRange(ctx, name, off, len(into)); err != nil || len(into) == 0 {
		return err
	}
	data, err := m.content(name)
	if err != nil {
		return err
	}
	if end := off + int64(len(into)); end > int64(len(data)) {
		return tooShort(end).of(opGet, name)
	}
	copy(into, data[off:])
	return nil
}

// Delete implements Bucket.
func (m *Mem) Delete(ctx context.Context, name string) error {
	if err := checkCall(ctx, opDelete, name); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, name)
	return nil
}

// List implements Bucket.
func (m *Mem) List(ctx context.Context, prefix string, visit func(Object) error) error {
	if err := checkContext(ctx, opList, prefix); err != nil {
		return err
	}
	for _, o := range m.sorted(prefix) {
		if err := visit(o); err != nil {
			return err
		}
	}
	return nil
}

func (m *Mem) sorted(prefix string) []Object {
	m.mu.Lock()
	defer m.mu.Unlock()
	var found []Object
	for name, o := range m.objects {
		if strings.HasPrefix(name, prefix) {
			found = append(found, Object{Name: name, Size: int64(len(o.data)), Modified: o.modified})
		}
	}
	slices.SortFunc(found, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return found
}
