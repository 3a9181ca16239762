package channel

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/headerfield"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/sink"
)

// questionTimeout limits the calls that run no handler.
const questionTimeout = 3 * time.Second

var (
	errNotRunning = errors.New("the application is not running this task")
	errCut        = errors.New("the worker stopped waiting for the handler")
)

// Tasks is the taskcall.Transport of one worker.
//
// A handler can outlast its timeout. The parent still replies when it ends, so Tasks remembers each call
// that has timed out until then, and AwaitHandler needs no polling.
type Tasks struct {
	channel *Channel
	config  taskcall.Config
	// overdue has a chan struct{} for the ID of each such task, which is closed at the reply.
	overdue sync.Map
}

// Tasks returns the transport of a worker.
func (c *Channel) Tasks(config taskcall.Config) *Tasks { return &Tasks{channel: c, config: config} }

// Capabilities implements sink.Sink.
func (*Tasks) Capabilities() sink.Capabilities { return sink.Capabilities{} }

// Close implements sink.Sink.
func (*Tasks) Close(context.Context) error { return nil }

// Publish implements sink.Sink.
func (t *Tasks) Publish(ctx context.Context, b sink.Batch) {
	for i, m := range b.Messages {
		b.Report(i, t.run(ctx, m))
	}
}

func (t *Tasks) run(ctx context.Context, m sink.Message) sink.Result {
	timeout := t.config.TimeoutOf(m.Type)
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	object, payload, err := t.describe(limited, m)
	if err != nil {
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}
	}
	deadline, _ := limited.Deadline()
	outcome, late, err := t.channel.call(limited, request{kind: "task", object: object, payload: payload, startBy: deadline})
	switch {
	case err == nil:
		if meter := taskcost.From(ctx); meter != nil && outcome.Cost != nil {
			meter.Add(*outcome.Cost)
		}
		return outcome.ForTask(time.Now())
	case late == nil && ctx.Err() != nil:
		return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errCut}
	case late == nil:
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(fmt.Errorf(cause.NotStarted+": %w", err), cause.UnresponsiveFix)}
	case ctx.Err() != nil:
		return sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errCut}
	case errors.Is(err, ErrClosed):
		return sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable, Err: fmt.Errorf(cause.ConnectionLost+": %w", err)}
	}
	t.follow(m.ID, late)
	return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: taskcall.TimedOut(timeout)}
}

// describe returns the object and the payload of a task's call. The names of the headers are sorted, because
// Node.js parses an object much faster if it has seen the same order before. json.Marshal would take a
// tenth of the child's time for a task.
func (t *Tasks) describe(ctx context.Context, m sink.Message) (object, payload []byte, err error) {
	call, err := t.config.New(ctx, m)
	if err != nil {
		return nil, nil, err
	}
	type field struct{ name, spelling, value string }
	fields := make([]field, 0, 24)
	add := func(name, value string) {
		err = cmp.Or(err, headerfield.Check(name, value))
		fields = append(fields, field{strings.ToLower(name), name, value})
	}
	headerfield.Each(&call.Message, add)
	add("webhook-id", call.ID)
	add("webhook-timestamp", strconv.FormatInt(time.Now().Unix(), 10))
	if call.ContentType != "" {
		add("content-type", call.ContentType)
	}
	if version := call.SchemaVersion(); version != "" {
		add("outrider-schema-version", version)
	}
	for pair := range slices.Chunk(call.Fields, 2) {
		fields = append(fields, field{pair[0], pair[0], pair[1]})
	}
	slices.SortStableFunc(fields, func(a, b field) int {
		return cmp.Or(strings.Compare(a.name, b.name), strings.Compare(a.spelling, b.spelling))
	})
	object = append(make([]byte, 0, 768), `{"headers":{`...)
	for i, f := range fields {
		if i+1 < len(fields) && fields[i+1].name == f.name { // The last of a name applies.
			continue
		}
		object = append(appendText(object, f.name), ':')
		object = append(appendText(object, f.value), ',')
	}
	if call.Payload == nil {
		call.Payload = []byte{}
	}
	return append(object[:len(object)-1], "}}"...), call.Payload, err
}

func appendText(object []byte, text string) []byte {
	object, _ = jsontext.AppendQuote(object, text) // It replaces invalid UTF-8, as the clients' endpoints do.
	return object
}

// follow records a task as overdue until its reply arrives, or the parent dies.
func (t *Tasks) follow(id string, late <-chan taskcall.Outcome) {
	ended := make(chan struct{})
	t.overdue.Store(id, ended)
	go func() {
		select {
		case <-late:
		case <-t.channel.closed:
		}
		t.overdue.CompareAndDelete(id, ended)
		close(ended)
	}()
}

// AwaitHandler asks the handler of a task that has timed out to stop. It reports whether that has ended before ctx.
func (t *Tasks) AwaitHandler(ctx context.Context, task *outrider.Record) bool {
	entry, _ := t.overdue.Load(task.ID)
	ended, _ := entry.(chan struct{}) // It is nil if the handler has ended, or if an earlier child has called it.
	if errors.Is(t.Cancel(ctx, task), errNotRunning) {
		return true
	}
	select {
	case <-ended:
		return true
	case <-ctx.Done():
		return false
	}
}

// Probe implements taskcall.Transport. It makes no call, and returns what Channel.Watch has found.
func (t *Tasks) Probe(context.Context) error {
	if t.channel.Responds() {
		return nil
	}
	return outrider.WithHint(errors.New(cause.Unresponsive), cause.UnresponsiveFix)
}

// HandledTypes implements taskcall.Transport.
func (t *Tasks) HandledTypes(ctx context.Context, _ *outrider.Record) ([]string, error) {
	outcome, err := t.ask(ctx, probe)
	if err != nil {
		return nil, err
	}
	lines := strings.Split(outcome.Message, "\n")
	return lines[:len(lines)-1], nil
}

// Cancel implements taskcall.Transport.
func (t *Tasks) Cancel(ctx context.Context, task *outrider.Record) error {
	outcome, err := t.ask(ctx, request{kind: "cancel", object: append(appendText([]byte(`{"id":`), task.ID), '}')})
	if err == nil && outcome.Kind != taskcall.Done {
		return errNotRunning
	}
	return err
}

func (t *Tasks) ask(ctx context.Context, r request) (taskcall.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(questionTimeout))
	defer cancel()
	outcome, _, err := t.channel.call(ctx, r)
	if err != nil {
		return outcome, fmt.Errorf(cause.Unresponsive+": %w", err)
	}
	return outcome, nil
}
