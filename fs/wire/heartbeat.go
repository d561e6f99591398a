package wire

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// Once a second, every node reports its disks, and gets the cluster map and the list of members.
// Both grow with the nodes, so that traffic would grow with their square. These requests therefore
// end with the digest of the session's last response, and the responses with their own. If the two
// are equal, the list is empty, and the map has only the status of the reported disks.

// A responseCache holds the last whole response to one kind of request. The zero value is empty.
type responseCache struct {
	last atomic.Pointer[knownResponse]
}

// A knownResponse is immutable. Callers own what they get, so it is decoded anew for each.
type knownResponse struct {
	digest  uint64 // never 0
	encoded []byte
}

// callWithDigest makes a call, and passes the response to decode. If the response stands for the
// cached one, it returns a decoder for that.
func (s *metaSession) callWithDigest(
	ctx context.Context, cl *call, cache *responseCache, decode func(*fs.Decoder),
) (same *fs.Decoder, err error) {
	known := cache.last.Load()
	if known == nil {
		known = &knownResponse{}
	}
	cl.req = fs.AppendUint(cl.req, known.digest)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}

	response := cl.d.B
	decode(&cl.d)
	digest := cl.d.Uint()
	if err := cl.decodeErr(); err != nil {
		return nil, err
	}

	if digest == known.digest {
		return &fs.Decoder{B: bytes.Clone(known.encoded)}, nil
	}
	cache.last.Store(&knownResponse{digest, bytes.Clone(response)})
	return nil, nil
}

func digestOf(encoded []byte) uint64 {
	sum := sha256.Sum256(encoded)
	return max(1, binary.BigEndian.Uint64(sum[:]))
}

// ReportStatus implements fs.Meta.
func (s *metaSession) ReportStatus(ctx context.Context, status []fs.ServerStatus) (m fs.ClusterMap, err error) {
	cl := s.newCall("report status", mReportStatus)
	defer cl.free()
	cl.req = appendList(cl.req, status, appendServerStatus)
	same, err := s.callWithDigest(ctx, cl, &s.lastMap, func(d *fs.Decoder) { m = decodeClusterMap(d) })
	if same == nil {
		return m, err
	}

	whole := decodeClusterMap(same)
	for _, own := range m.Status {
		if i := indexOfServer(whole.Status, own.ID); i >= 0 {
			whole.Status[i] = own
		}
	}
	return whole, same.Err
}

func indexOfServer(list []fs.ServerStatus, id fs.ServerID) int {
	return slices.IndexFunc(list, func(st fs.ServerStatus) bool { return st.ID == id })
}

func serveReportStatus(ctx context.Context, m fs.Meta, r *request) error {
	status := decodeList(&r.d, decodeServerStatus)
	known := r.d.Uint()
	if err := r.malformed(); err != nil {
		return err
	}
	cm, err := m.ReportStatus(ctx, status)
	if err != nil {
		return err
	}

	lasting := withoutLoad(cm)
	digest := digestOf(appendClusterMap(nil, &lasting))
	if digest == known {
		others := func(st fs.ServerStatus) bool { return indexOfServer(status, st.ID) < 0 }
		cm = fs.ClusterMap{Status: slices.DeleteFunc(slices.Clone(cm.Status), others)}
	}
	r.out = fs.AppendUint(appendClusterMap(r.out, &cm), digest)
	return nil
}

// freeBits is the precision of a disk's free space in a digest. Other programs on the same file
// system change the lower bits all the time.
const freeBits = 8

// withoutLoad returns a map without what changes while the cluster is idle.
func withoutLoad(m fs.ClusterMap) fs.ClusterMap {
	m.Scores = nil
	m.Status = slices.Clone(m.Status)
	for i, st := range m.Status {
		dropped := max(0, bits.Len64(st.Free)-freeBits)
		m.Status[i] = fs.ServerStatus{
			ID: st.ID, Capacity: st.Capacity, Free: st.Free >> dropped << dropped,
			Shards: st.Shards, LiveBytes: st.LiveBytes, Failed: st.Failed, Slow: st.Slow,
		}
	}
	return m
}

// Members implements fs.Meta.
func (s *metaSession) Members(ctx context.Context) (list []fs.Member, err error) {
	cl := s.newCall("members", mMembers)
	defer cl.free()
	same, err := s.callWithDigest(ctx, cl, &s.lastMembers, func(d *fs.Decoder) {
		cl.keep() // Secret aliases the reply buffer
		list = decodeList(d, decodeMember)
	})
	if same == nil {
		return list, err
	}
	list = decodeList(same, decodeMember)
	return list, same.Err
}

func serveMembers(ctx context.Context, m fs.Meta, r *request) error {
	known := r.d.Uint()
	if err := r.malformed(); err != nil {
		return err
	}
	list, err := m.Members(ctx)
	if err != nil {
		return err
	}

	digest := digestOf(appendList(nil, list, appendMember))
	if digest == known {
		list = nil
	}
	r.out = fs.AppendUint(appendList(r.out, list, appendMember), digest)
	return nil
}
