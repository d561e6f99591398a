package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

const (
	s3Name        = "s3"
	s3MountName   = "s3-mount"
	s3Connections = 16
	largeObject   = 64 << 20
)

// The other column of these is the best of the servers in --s3-peer.
var (
	s3PutLatency = metric{"S3 PUT 4 KiB, p50", milliseconds, goal{ratioAtLeast, 1.5}}
	s3PutRate    = metric{"S3 PUT 4 KiB, 16 connections", perSecond, goal{ratioAtLeast, 1.5}}
	s3GetRate    = metric{"S3 GET 4 KiB, 16 connections", perSecond, goal{ratioAtLeast, 1.5}}
	s3ListRate   = metric{"S3 keys listed", perSecond, goal{ratioAtLeast, 1.5}}
	s3PutLarge   = metric{"S3 PUT 64 MiB", mibPerSecond, goal{ratioAtLeast, 0.8}}
	s3GetLarge   = metric{"S3 GET 64 MiB", mibPerSecond, goal{ratioAtLeast, 0.8}}
)

// s3Server is a server under test.
type s3Server struct {
	*s3test.Client
	name, bucket string
	found        report // its samples, as those of wakefs
}

func isURL(s string) bool { return strings.Contains(s, "://") }

func parsePeer(address string) (*s3Server, error) {
	u, err := url.Parse(address)
	if err != nil || u.User == nil || len(u.Path) < 2 {
		return nil, errors.New("--s3-peer: need http://ACCESS_KEY:SECRET@HOST:PORT/BUCKET")
	}
	secret, _ := u.User.Password()
	return &s3Server{Client: s3test.New(u.Scheme+"://"+u.Host, u.User.Username(), secret), name: u.Host,
		bucket: u.Path[1:]}, nil
}

func startS3Peer(ctx context.Context, p *peer) (*s3Server, error) {
	address, err := p.startS3(ctx)
	if err != nil {
		return nil, err
	}
	server, err := parsePeer(address)
	if err != nil {
		return nil, fmt.Errorf("%w in the file ready of %s", err, p.script)
	}
	server.name = p.name
	return server, nil
}

// s3Client returns a client with a new key for all buckets.
func (n *node) s3Client(ctx context.Context) (*s3test.Client, error) {
	key, err := ask(ctx, n, admin.AddS3Key, admin.S3Key{Name: "bench", GIDs: []uint32{0}, AllBuckets: true})
	if err != nil {
		return nil, err
	}
	return s3test.New(key.Endpoint, key.ID, key.Secret), nil
}

// s3 measures a node of its own and the peers in turns, with the same client.
func (b *bench) s3(ctx context.Context) (err error) {
	n, err := newNode(b.config, filepath.Join(b.dir, s3Name))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, releaseAll([]*node{n})) }()
	n.more = []string{"--s3", "127.0.0.1:0"}
	if _, err := n.start(ctx); err != nil {
		return err
	}
	client, err := n.s3Client(ctx)
	if err != nil {
		return err
	}
	servers := []*s3Server{{Client: client, name: "wakefs", bucket: "bench"}}
	for _, given := range b.config.s3Peers {
		var server *s3Server
		if isURL(given) {
			server, err = parsePeer(given)
		} else {
			p := newPeer(given, filepath.Join(b.dir, s3Name), nil)
			defer func() { err = errors.Join(err, p.close()) }()
			server, err = startS3Peer(ctx, p)
		}
		if err != nil {
			return err
		}
		servers = append(servers, server)
	}
	for round := range b.config.rounds {
		for _, s := range servers {
			samples, err := s.round(ctx, b.sizes)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			s.found.add(true, samples)
			b.say.say("%s %d/%d on %s: %s", s3Name, round+1, b.config.rounds, s.name, describe(samples))
		}
	}
	b.reportBest(servers[0], servers[1:])
	return nil
}

// s3Mount compares the mount of a new node that serves S3 with that of one that does not.
func (b *bench) s3Mount(ctx context.Context) (err error) {
	var nodes []*node
	defer func() { err = errors.Join(err, releaseAll(nodes)) }()
	for i, flags := range [][]string{{"--s3", "127.0.0.1:0"}, nil} {
		n, err := newNode(b.config, filepath.Join(b.dir, fmt.Sprint(s3MountName, i)))
		if err != nil {
			return err
		}
		n.more, nodes = flags, append(nodes, n)
		if _, err := n.start(ctx); err != nil {
			return err
		}
	}
	for range b.config.rounds {
		for i, n := range nodes {
			dir, err := os.MkdirTemp(n.mount, "")
			if err != nil {
				return err
			}
			samples, err := smallFiles(ctx, dir, b.sizes, 1)
			if err != nil {
				return err
			}
			for j := range samples {
				m := &samples[j].metric
				m.name, m.goal = "with --s3: "+m.name, goal{ratioAtLeast, 0.85}
			}
			b.report.add(i == 0, samples)
		}
	}
	b.report.notes = append(b.report.notes, `in the rows "with --s3", the other column is a node without that flag`)
	return nil
}

// reportBest reports each metric of wakefs beside that of the peer that did best at it.
func (b *bench) reportBest(ours *s3Server, peers []*s3Server) {
	for _, own := range ours.found.results {
		res := b.report.find(own.metric)
		res.wakefs = own.wakefs
		for _, peer := range peers {
			theirs := peer.found.find(own.metric).wakefs
			if res.local == nil || median(theirs) < median(res.local) == own.metric.unit.lessIsBetter() {
				res.local = theirs
			}
		}
	}
	if len(peers) > 0 {
		b.report.notes = append(b.report.notes,
			"in the rows about S3, the other column is the best of the servers in --s3-peer")
	}
}

// round measures everything once, below a new prefix. It leaves its objects.
func (s *s3Server) round(ctx context.Context, z *sizes) (samples []sample, err error) {
	if res, err := s.Do(ctx, "HEAD", s.bucket, nil); err != nil {
		return nil, err
	} else if res.Status == http.StatusNotFound {
		if _, err := s.OK(ctx, "PUT", s.bucket, nil); err != nil {
			return nil, err
		}
	}
	prefix, data := strings.ToLower(rand.Text()[:8])+"/", make([]byte, largeObject+z.smallFiles)
	large := int(max(z.stream/largeObject/4, 1))
	_, _ = rand.Read(data) // never fails
	// each measures count requests, and returns the milliseconds of each.
	each := func(m metric, scale float64, threads, count int, do func(i int) error) []float64 {
		took := make([]float64, count)
		secs, failed := timed(func() error {
			return parallel(ctx, threads, count, func(i int) error {
				began := time.Now()
				defer func() { took[i] = time.Since(began).Seconds() * 1000 }()
				return do(i)
			})
		})
		samples, err = append(samples, sample{m, rate(count, secs) * scale}), errors.Join(err, failed)
		return took
	}
	key := func(folder string, i int) string { return fmt.Sprintf("%s/%s%s/%06d", s.bucket, prefix, folder, i) }
	put := func(folder string, size int) func(int) error {
		return func(i int) error {
			// each differs, for servers that deduplicate
			_, err := s.OK(ctx, "PUT", key(folder, i), data[i:][:size])
			return err
		}
	}
	get := func(folder string, size int) func(int) error {
		return func(i int) error { return s.download(ctx, key(folder, i), size) }
	}
	latencies := each(s3PutLatency, 1, 1, z.syncedFiles/4, put("single", 4096))
	samples[0].value = median(latencies)
	each(s3PutRate, 1, s3Connections, z.smallFiles, put("small", 4096))
	each(s3GetRate, 1, s3Connections, z.smallFiles, get("small", 4096))
	each(s3ListRate, float64(z.smallFiles), 1, 3, func(int) error { return s.count(ctx, prefix+"small/", z.smallFiles) })
	each(s3PutLarge, largeObject>>20, 1, large, put("large", largeObject))
	each(s3GetLarge, largeObject>>20, 1, large, get("large", largeObject))
	return samples, err
}

func (s *s3Server) download(ctx context.Context, target string, size int) error {
	r, err := s.Request(ctx, "GET", target, nil)
	if err != nil {
		return err
	}
	res, err := s.HTTP.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	// The wrapper makes the copy use this buffer instead of the small ones of io.Discard.
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, res.Body, make([]byte, min(size, 256<<10)))
	if err == nil && (res.StatusCode != http.StatusOK || n != int64(size)) {
		err = fmt.Errorf("GET %s: status %d with %d bytes", target, res.StatusCode, n)
	}
	return err
}

// count lists a prefix. It only counts the keys, since parsing the XML would take longer than any
// server does to write it.
func (s *s3Server) count(ctx context.Context, prefix string, want int) error {
	for token, found := "", 0; ; {
		res, err := s.OK(ctx, "GET", s.bucket+"?list-type=2&prefix="+url.QueryEscape(prefix)+token, nil)
		if err != nil {
			return err
		}
		found += bytes.Count(res.Body, []byte("<Key>"))
		if next := res.Text("NextContinuationToken"); next != "" {
			token = "&continuation-token=" + url.QueryEscape(next)
		} else if found != want {
			return fmt.Errorf("listed %d keys of %d", found, want)
		} else {
			return nil
		}
	}
}
