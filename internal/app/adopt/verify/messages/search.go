package messages

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// maxMessages limits the messages that are read from a log of a mapped target.
	maxMessages = 500_000
	// The limits of the search in other logs.
	maxOtherLogs     = 100
	maxOtherMessages = 20_000
	maxOtherTime     = time.Minute
	maxCopyTime      = 15 * time.Second // if all rows have a message
	maxOtherLogTime  = 10 * time.Second

	pollInterval = 250 * time.Millisecond
)

// search reads the broker until each row has a message or a limit is reached.
type search struct {
	reader  readback.Reader
	matcher *matcher

	perLog map[string]int // messages read
	read   int
	notes  []string
}

func newSearch(r readback.Reader, m *matcher) *search {
	return &search{reader: r, matcher: m, perLog: map[string]int{}}
}

// run searches the mapped logs. It also reads other logs if a row has no message, or to find copies.
func (s *search) run(ctx context.Context, logs []string, wait time.Duration, copies bool) error {
	// The last read starts after the deadline, however long the earlier ones took.
	for deadline := time.Now().Add(wait); ; {
		last := time.Now().After(deadline)
		for _, log := range logs {
			if err := s.readLog(ctx, log, maxMessages); err != nil {
				return err
			}
		}
		if s.matcher.assignEqual() || last {
			break
		}
		if !ctxtime.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
	s.matcher.assignClosest(targetKeyBody, targetField)
	if limit := maxCopyTime; copies || s.matcher.unassigned() {
		if s.matcher.unassigned() {
			limit = maxOtherTime
		}
		if err := s.readOtherLogs(ctx, logs, limit); err != nil {
			return err
		}
		s.matcher.assignClosest(targetBody, evidenceKinds-1)
	}
	if s.matcher.overflow {
		s.addNote("Too many messages resembled the rows to keep them all; verify for a shorter time.")
	}
	if !copies && !s.matcher.unassigned() {
		s.notes = nil
	}
	return nil
}

// locate returns the logs of the mapped targets.
func (s *search) locate(ctx context.Context) ([]string, error) {
	targets, logs := map[string]bool{}, map[string]bool{}
	for _, e := range s.matcher.rows {
		if e.Target == "" || targets[e.Target] {
			continue
		}
		targets[e.Target] = true
		log, err := s.reader.Locate(ctx, e.Target)
		switch {
		case err != nil:
			return nil, err
		case log.Name != "":
			logs[log.Name] = true
		case e.sendable():
			s.addNote("The target %s does not exist on the broker.", e.Target)
		}
		if log.Transient {
			s.addNote("The stream %s deletes consumed messages, which cannot be compared; pause its consumers while you verify.", log.Name)
		}
	}
	return slices.Sorted(maps.Keys(logs)), nil
}

func (s *search) readLog(ctx context.Context, log string, limit int) error {
	if s.perLog[log] >= limit {
		return nil
	}
	return s.reader.Read(ctx, log, func(m readback.Message) bool {
		s.matcher.offer(&observed{Message: m})
		s.read++
		if s.perLog[log]++; s.perLog[log] == limit {
			s.addNote("Only %d messages of %s were read; verify for a shorter time.", limit, log)
		}
		return s.perLog[log] < limit
	})
}

// readOtherLogs searches the logs that the mapping does not use. The destination's user often
// may not read them, so a failure only limits the search.
func (s *search) readOtherLogs(parent context.Context, mapped []string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	logs, err := s.reader.Active(ctx)
	if err != nil {
		s.addNote("Not all other targets were searched: %v.", err)
	}
	logs = slices.DeleteFunc(logs, func(log string) bool { return slices.Contains(mapped, log) })
	slices.Sort(logs)
	for i, log := range logs {
		if i == maxOtherLogs || ctx.Err() != nil {
			s.addNote("Only %d of %d other targets were searched.", i, len(logs))
			break
		}
		limited, cancel := context.WithTimeout(ctx, maxOtherLogTime)
		if err := s.readLog(limited, log, maxOtherMessages); err != nil {
			s.addNote("%s was not searched completely: %v.", log, err)
		}
		cancel()
	}
	return parent.Err()
}

const maxNotes = 10

func (s *search) addNote(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); len(s.notes) < maxNotes && !slices.Contains(s.notes, note) {
		s.notes = append(s.notes, note)
	}
}
