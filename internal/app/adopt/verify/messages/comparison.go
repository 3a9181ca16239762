// Package messages compares the messages that a mapping produces with those that another
// publisher sent to the broker for the same rows.
//
// Open a Comparison before observing the table, Add each row that the publisher finishes, and
// then call Compare.
package messages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// ErrUnreadable means that a destination does not retain messages for other readers.
var ErrUnreadable = errors.New("messages can be compared only on Kafka, NATS JetStream and Redis Streams")

// MaxRows is the number of rows that a Comparison accepts.
const MaxRows = 2000

const (
	maxRowBytes = 32 << 20

	// lookback covers the messages that a publisher sent before the comparison was opened, for
	// rows that it finished afterwards.
	lookback = 1000
)

// missingIDNote is not a difference, because consumers that do not need the ID are unaffected.
const missingIDNote = "The publisher sends messages without the event ID header, so consumers cannot recognize a row that both it and Outrider send. " +
	"A consumer that requires the ID rejects these messages. Add the header to the publisher first, or accept its absence, as with @Idempotent(allowMissingId = true)."

// Options are the user's settings.
type Options struct {
	// IgnoreHeaders are the names of headers that are not compared. * matches any text.
	IgnoreHeaders []string
	// Wait is how long Compare waits for messages that have not arrived yet. Default 5s.
	Wait time.Duration
}

// Destination is what the relay would do with a row.
type Destination struct {
	// Sink must implement readback.Sink. The Comparison sends nothing through it.
	Sink   sink.Sink
	Match  route.Match
	Routes route.Rules
	// Encode validates and encodes a record for its target. It is optional. A
	// *readback.RejectedError means that the relay would not send the record.
	Encode func(ctx context.Context, r *outrider.Record, target string) (*outrider.Record, error)

	// Dialect is that of the source, for suggested SQL expressions.
	Dialect outrider.Dialect
	Keys    Keys
	Current Settings
}

// Keys are the configuration keys of a sink's settings. A key is empty if the sink lacks it.
type Keys struct{ Partitioner, KeyFormat, Format, EventSource, Tombstones string }

// Row is a row that the publisher has finished.
type Row struct {
	// Record is the result of the mapping.
	Record outrider.Record
	// Columns has the text of each column that is not NULL. It is optional, and lets a Fix name
	// the column that the publisher uses.
	Columns map[string]string
	// Optional means that the publisher may not have sent the row. Its message is compared only if
	// strong evidence identifies it, and is never reported as missing.
	Optional bool
	// Unfinished means that the table shows no delivery. An equal body on another target is then no
	// evidence that the publisher sent the row.
	Unfinished bool
}

// Comparison collects rows and compares their messages. Its methods are for one goroutine.
type Comparison struct {
	destination Destination
	options     Options
	sink        readback.Sink
	reader      readback.Reader
	window      window
	noConstants bool
	rows        []Row
	rowBytes    int
}

// Open connects to the broker and records its current position. The Comparison owns d.Sink,
// unless Open fails.
func Open(ctx context.Context, d Destination, o Options) (*Comparison, error) {
	readable, ok := d.Sink.(readback.Sink)
	if !ok {
		return nil, ErrUnreadable
	}
	for _, pattern := range o.IgnoreHeaders {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, fmt.Errorf("%s %q: %w", IgnoreFlag, pattern, err)
		}
	}
	reader, err := readable.OpenReader(ctx, lookback)
	if err != nil {
		return nil, err
	}
	o.Wait = cmp.Or(o.Wait, 5*time.Second)
	return &Comparison{destination: d, options: o, sink: readable, reader: reader}, nil
}

// Close closes the connections to the broker.
func (c *Comparison) Close(ctx context.Context) error { return c.destination.Sink.Close(ctx) }

// Add keeps a row for Compare. It returns false, and drops the row, if the Comparison is full.
func (c *Comparison) Add(row Row) bool {
	if len(c.rows) >= MaxRows || c.rowBytes >= maxRowBytes {
		return false
	}
	c.rows = append(c.rows, row)
	c.rowBytes += row.Record.Size()
	for _, value := range row.Columns {
		c.rowBytes += len(value)
	}
	return true
}

// Excludes reports whether the destination's match rejects a record.
func (c *Comparison) Excludes(r *outrider.Record) bool { return !c.destination.Match.Match(r) }

// OmitConstants keeps the publisher's keys, bodies and header values out of suggested settings.
func (c *Comparison) OmitConstants() { c.noConstants = true }

// Compare reads the broker and compares the messages of all rows. Call it once.
func (c *Comparison) Compare(ctx context.Context) (Report, error) {
	all := make([]*expected, len(c.rows))
	for i := range c.rows {
		var err error
		if all[i], err = c.expect(ctx, &c.rows[i]); err != nil {
			return Report{}, err
		}
	}
	differ := differ{ignore: c.options.IgnoreHeaders}
	search := newSearch(c.reader, newMatcher(all, differ))
	logs, err := search.locate(ctx)
	if err != nil {
		return Report{}, err
	}
	if err := search.run(ctx, logs, c.options.Wait, c.window.complete()); err != nil {
		return Report{}, err
	}
	report := summarize(all, differ, newAdviser(c.destination, all, c.noConstants))
	report.Read, report.Notes, report.Ambiguous = search.read, search.notes, countAmbiguous(all)
	if slices.Contains(report.AddedHeaders, "id") || slices.Contains(report.AddedHeaders, "ce_id") {
		report.Notes = append(report.Notes, missingIDNote)
	}
	report.Sequences = sequences(all)
	if report.Counted = c.window.complete(); report.Counted {
		report.Copies = search.matcher.copies()
		report.Unexplained, err = c.window.unexplained(ctx, logs, all, differ)
	}
	return report, err
}

// expect computes a row's message in the same steps as the relay.
func (c *Comparison) expect(ctx context.Context, row *Row) (*expected, error) {
	message, err := c.render(ctx, &row.Record)
	rejected, isRejected := errors.AsType[*readback.RejectedError](err)
	if err != nil && !isRejected {
		return nil, err
	}
	if isRejected { // the publisher's message can still be recognized by the payload
		message = readback.Message{Body: row.Record.Payload, Partition: readback.NoPartition}
	}
	return newExpected(row, message, c.Excludes(&row.Record), rejected), nil
}

func (c *Comparison) render(ctx context.Context, r *outrider.Record) (readback.Message, error) {
	target, err := c.destination.Routes.To(r)
	if err != nil {
		return readback.Message{}, &readback.RejectedError{Err: routingError{err}}
	}
	if encode := c.destination.Encode; encode != nil {
		if r, err = encode(ctx, r, target); err != nil {
			return readback.Message{}, err
		}
	}
	return c.reader.Render(ctx, &sink.Message{Record: r, To: target})
}

// routingError means that the destination's routes yield no target for a row.
type routingError struct{ error }
