package raftlog

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// newRaftLogger forwards raft's messages to the operator's log, and demotes these to debug level:
//
//   - Info messages, which report every election;
//   - the warnings of a single voter, which elects itself at every start;
//   - raft's many messages about unreachable members, which the node reports in its own way;
//   - repetitions of a message within a minute.
func newRaftLogger(to *slog.Logger, soleVoter func() bool) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Debug, Output: io.Discard})
	l.RegisterSink(&raftSink{to: to, soleVoter: soleVoter, lastLogged: map[string]time.Time{}})
	return l
}

type raftSink struct {
	to        *slog.Logger
	soleVoter func() bool

	mu         sync.Mutex
	lastLogged map[string]time.Time // by message; raft has only a few dozen
}

// routineMessages holds fragments of the messages that raft logs when members stop, start or are
// partitioned.
var routineMessages = []string{
	"decode incoming command", "heartbeat", "appendEntries", "requestVote", "pre-vote", "pipeline", "contact",
	"lection", "no known peers", "previous log", "have a leader", "accept connection", "flush response",
	"newer term", "new leader", "vote request", "log suffix", "application of old log",
}

// allow reports whether a message has not been logged in the last minute.
func (s *raftSink) allow(msg string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if last, ok := s.lastLogged[msg]; ok && now.Sub(last) < time.Minute {
		return false
	}
	s.lastLogged[msg] = now
	return true
}

// Accept implements hclog.SinkAdapter.
func (s *raftSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	switch level {
	case hclog.Warn:
		if !s.soleVoter() {
			to = slog.LevelWarn
		}
	case hclog.Error:
		to = slog.LevelError
	}
	for _, m := range routineMessages {
		if strings.Contains(msg, m) {
			to = slog.LevelDebug
		}
	}
	// A new or lagging member gets a snapshot instead.
	if slices.Contains(args, any(raft.ErrLogNotFound)) ||
		// the refused operation is retried
		slices.Contains(args, any(raft.ErrLeadershipTransferInProgress)) {
		to = slog.LevelDebug
	}
	if to > slog.LevelDebug && !s.allow(msg) {
		to = slog.LevelDebug
	}
	if s.to.Enabled(context.Background(), to) {
		s.to.Log(context.Background(), to, "raft: "+msg, args...)
	}
}
