// Package taskcall describes the call of a handler in another process, and its outcome, independently
// of their transport. The channel of embedded mode and package httpsink carry them.
package taskcall

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/headerfield"
	"github.com/outrider-dev/outrider/sink"
)

// Transport connects a worker to the handlers of an application. Each message of Publish is one call.
type Transport interface {
	sink.Sink
	// Probe returns an error if the application cannot take calls.
	Probe(context.Context) error
	// HandledTypes returns the task types that have a handler in the process to which a task would go.
	HandledTypes(context.Context, *outrider.Record) ([]string, error)
	// Cancel asks the handler of a task to stop. It returns nil if the application has found that handler.
	Cancel(context.Context, *outrider.Record) error
}

// Config has the settings that shape a worker's calls; httpsink.TaskConfig describes them.
type Config struct {
	Timeout  time.Duration
	Timeouts map[string]time.Duration
	SendIDs  bool
	UniqueIn string
}

// TimeoutOf returns the time for one attempt of a task type.
func (c Config) TimeoutOf(taskType string) time.Duration {
	return cmp.Or(c.Timeouts[taskType], c.Timeout)
}

// TimedOut returns the error of a call that has had no outcome within its timeout.
func TimedOut(timeout time.Duration) error {
	return fmt.Errorf(cause.TaskTimedOut+" without a response (timeout: %v)", timeout)
}

// Call is one attempt of a task, as its handler receives it.
type Call struct {
	sink.Message
	// Fields has the header fields that a task has in addition to those of an event. Each name is in
	// lower case, and is followed by its value. They replace the task's own headers of the same names.
	Fields []string
}

// New returns the call for a task. The deadline is that of ctx.
func (c Config) New(ctx context.Context, m sink.Message) (_ Call, err error) {
	fields := append(make([]string, 0, 20), "idempotency-key", m.ID, "outrider-attempt", strconv.Itoa(m.Attempts), "outrider-row", headerfield.Escape(m.Row))
	add := func(name, value string) {
		if value != "" {
			fields = append(fields, name, value)
		}
	}
	add("outrider-unique", c.uniqueValue(m.Record))
	add("outrider-batch", headerfield.Escape(m.Batch))
	add("outrider-failure", base64.StdEncoding.EncodeToString(m.Failure))
	if m.MaxAttempts > 0 {
		add("outrider-max-attempts", strconv.Itoa(m.MaxAttempts))
	}
	if deadline, ok := ctx.Deadline(); ok {
		add("outrider-deadline", strconv.FormatInt(deadline.UnixMilli(), 10))
	}
	m.Record = new(*m.Record)
	if len(m.Payload) == 0 && m.ContentType == "application/json" { // JSON middleware rejects an empty body.
		if m.Payload, err = c.emptyPayload(m.Record); err != nil {
			return Call{}, err
		}
	}
	// A unique key can be any string. The usual field never has an altered one, which could be the key of another task.
	if headerfield.Check("outrider-aggregate-id", m.AggregateID) != nil {
		if m.Key == m.AggregateID {
			m.Key = ""
		}
		add("outrider-aggregate-id-encoded", headerfield.Escape(m.AggregateID))
		m.AggregateID = ""
	}
	return Call{Message: m, Fields: fields}, nil
}

// uniqueValue returns the value of outrider-unique, or "". Processes of different releases must agree on it.
func (c Config) uniqueValue(r *outrider.Record) string {
	if c.UniqueIn == "" || r.AggregateID == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(c.UniqueIn + "\x00" + r.Type + "\x00" + r.AggregateID))
	return hex.EncodeToString(sum[:16])
}

// emptyPayload returns what a handler receives for a task that has no payload.
func (c Config) emptyPayload(r *outrider.Record) ([]byte, error) {
	if !c.SendIDs {
		return []byte("{}"), nil
	}
	return json.Marshal(struct {
		ID            string `json:"id"`
		Row           string `json:"row"`
		AggregateType string `json:"aggregate_type,omitempty"`
		AggregateID   string `json:"aggregate_id,omitempty"`
		Type          string `json:"type,omitempty"`
	}{r.ID, r.Row, r.AggregateType, r.AggregateID, r.Type})
}
