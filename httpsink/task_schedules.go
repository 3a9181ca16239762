package httpsink

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
)

// ErrInvalidSchedules means that an endpoint answered the probe with a list of schedules that cannot be read.
var ErrInvalidSchedules = errors.New("the endpoint's list of schedules is invalid")

// Schedule is a recurring task that a handler declares. Its rule can be invalid.
type Schedule struct {
	Type, Cron, Zone string
	Every            time.Duration
}

// Schedules sends the probe of HandledTypes to the URL of a task type, and returns the schedules that
// the endpoint's handlers declare. An endpoint that answers with its types, as older clients do,
// declares none.
func (s *TaskSink) Schedules(ctx context.Context, taskType string) (schedules []Schedule, err error) {
	body, err := s.probe(ctx, &outrider.Record{Event: outrider.Event{Type: taskType}}, "schedules")
	if err != nil || !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		return nil, err
	}
	var response struct {
		Schedules []struct {
			Type, Cron, Zone string
			EverySeconds     float64 `json:"every_seconds"`
		}
	}
	if err := json.Unmarshal(body, &response); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidSchedules, err)
	}
	seen := map[string]bool{}
	for _, d := range response.Schedules {
		if err := recurrence.CheckName(d.Type); err != nil {
			return nil, fmt.Errorf("%w: the type %.100q %w", ErrInvalidSchedules, d.Type, err)
		}
		if seen[d.Type] {
			return nil, fmt.Errorf("%w: the type %q has several schedules", ErrInvalidSchedules, d.Type)
		}
		seen[d.Type] = true
		schedules = append(schedules, Schedule{Type: d.Type, Cron: storable(d.Cron), Zone: storable(d.Zone), Every: recurrence.Interval(d.EverySeconds)})
	}
	return schedules, nil
}

// storable makes text fit every database. An invalid expression or zone stays invalid.
func storable(text string) string {
	const limit = 2000
	if len(text) > limit {
		text = strings.ToValidUTF8(text[:limit], "") + "..."
	}
	return strings.ReplaceAll(text, "\x00", "\uFFFD")
}
