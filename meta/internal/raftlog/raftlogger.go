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

// newRaftLogger passes raft's messages on to an operator's log. Raft tells of each election at
// its level Info, which for an operator is detail; for a lone voter, which elects itself at every
// start, so are its warnings. That a member cannot be reached, which it says in a dozen ways, is detail too: who runs the nodes tells of that. What
// else it says again and again an operator hears once a minute.
func newRaftLogger(to *slog.Logger, lone func() bool) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Debug, Output: io.Discard})
	l.RegisterSink(&raftSink{to: to, soleVoter: lone, lastLogged: map[string]time.Time{}})
	return l
}

type raftSink struct {
	to        *slog.Logger
	soleVoter func() bool

	mu         sync.Mutex
	lastLogged map[string]time.Time // when a message was last passed on; raft has some dozens
}

// routineMessages is parts of the messages that come when members are stopped, cut off or started.
var routineMessages = []string{
	"decode incoming command", "heartbeat", "appendEntries", "requestVote", "pre-vote", "pipeline", "contact", "lection", "no known peers",
	"previous log", "have a leader", "accept connection", "flush response", "newer term", "new leader", "vote request", "log suffix",
}

// allow tells whether a message was not passed on in the last minute.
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
	if slices.Contains(args, any(raft.ErrLogNotFound)) || // a member that joins, or comes back late, gets a snapshot instead
		slices.Contains(args, any(raft.ErrLeadershipTransferInProgress)) { // what it keeps from happens later
		to = slog.LevelDebug
	}
	if to > slog.LevelDebug && !s.allow(msg) {
		to = slog.LevelDebug
	}
	if s.to.Enabled(context.Background(), to) {
		s.to.Log(context.Background(), to, "raft: "+msg, args...)
	}
}
