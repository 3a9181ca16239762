package relay

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// logger adds rate limiting to a slog.Logger.
type logger struct {
	*slog.Logger
	mu      sync.Mutex
	entries map[string]*logEntry
}

type logEntry struct {
	at      time.Time
	skipped int
}

// repeatAfter is the minimum interval between messages with one ID. maxLogIDs limits
// the IDs that are remembered.
const (
	repeatAfter = time.Minute
	maxLogIDs   = 1000
)

func newLogger(l *slog.Logger) *logger {
	return &logger{Logger: errtext.WithDetails(l), entries: map[string]*logEntry{}}
}

// rateLimited logs a warning at most once a minute for each ID, with the number of suppressed
// repetitions. It reports whether it logged.
func (l *logger) rateLimited(id, msg string, args ...any) bool {
	l.mu.Lock()
	s := l.entries[id]
	if s != nil && time.Since(s.at) < repeatAfter {
		s.skipped++
		l.mu.Unlock()
		return false
	}
	if s == nil {
		if len(l.entries) >= maxLogIDs {
			clear(l.entries)
		}
		s = &logEntry{}
		l.entries[id] = s
	}
	skipped := s.skipped
	s.at, s.skipped = time.Now(), 0
	l.mu.Unlock()
	if skipped > 0 {
		args = append(args, "repeated", fmt.Sprintf("%d times since last logged", skipped))
	}
	l.Warn(msg, args...)
	return true
}

// wouldLog reports whether rateLimited would log.
func (l *logger) wouldLog(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.entries[id]
	return s == nil || time.Since(s.at) >= repeatAfter
}

func hint(err error) string { return outrider.Hint(err) }
