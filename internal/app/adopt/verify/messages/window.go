package messages

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
)

// maxUnexplained limits the unexplained messages that are counted in one log.
const maxUnexplained = 50_000

// window is the part of the broker's logs in which each message should belong to an added row.
// Each of its bounds is a reader that was opened at that moment.
type window struct {
	start, end readback.Reader
	lagging    bool
}

// BeginWindow starts the period in which Compare counts the messages that no row explains.
// lagging means that the messages of older rows, which are not added, can still arrive.
func (c *Comparison) BeginWindow(ctx context.Context, lagging bool) (err error) {
	c.window.lagging = lagging
	c.window.start, err = c.sink.OpenReader(ctx, 1)
	return err
}

// EndWindow ends that period. The caller must then add every row that has been committed so far.
func (c *Comparison) EndWindow(ctx context.Context) (err error) {
	c.window.end, err = c.sink.OpenReader(ctx, 1)
	return err
}

func (w window) complete() bool { return w.start != nil && w.end != nil }

// identity is the same for a message and its duplicates.
type identity struct {
	target, key string
	body        digest
}

func (d differ) identityOf(m *readback.Message) identity {
	if !m.FieldsOnly {
		return identity{m.Target, string(m.Key), digestOf(m.Body)}
	}
	var fields []byte
	for _, h := range m.Headers {
		if !d.ignores(h.Name) {
			fields = fmt.Appendf(fields, "%q%q", h.Name, h.Value)
		}
	}
	return identity{m.Target, "", sha256.Sum256(fields)}
}

// unexplained returns the messages of the window that are neither those of rows nor their
// duplicates. It considers the targets on which the mapping and the publisher agree for some row.
func (w window) unexplained(ctx context.Context, logs []string, rows []*expected, d differ) (Surplus, error) {
	targets, explained := map[string]bool{}, map[identity]bool{}
	for _, e := range rows {
		explained[d.identityOf(&e.Message)] = true
		if e.found != nil {
			explained[d.identityOf(&e.found.Message)] = true
			targets[e.Target] = targets[e.Target] || e.Target == e.found.Target
		}
	}
	var total Surplus
	for _, log := range logs {
		var found []Surplus
		caughtUp := map[int32]bool{} // partitions in which the publisher has reached the added rows
		err := readLater(ctx, w.start, log, func(m readback.Message) bool {
			switch {
			case !targets[m.Target]:
			case explained[d.identityOf(&m)]:
				caughtUp[m.Partition] = true
			case caughtUp[m.Partition] || !w.lagging:
				found = append(found, Surplus{Position: m.Position, Excerpt: describe(&m)})
			}
			return len(found) < maxUnexplained
		})
		if err == nil && len(found) > 0 {
			found, err = w.dropLate(ctx, log, found)
		}
		if err != nil {
			return Surplus{}, err
		}
		if total.Messages == 0 && len(found) > 0 {
			total = found[0]
		}
		total.Messages += len(found)
	}
	return total, nil
}

// dropLate removes the messages that arrived after the window.
func (w window) dropLate(ctx context.Context, log string, found []Surplus) ([]Surplus, error) {
	inside := make(map[string]bool, len(found))
	for _, s := range found {
		inside[s.Position] = true
	}
	err := w.end.Read(ctx, log, func(m readback.Message) bool {
		if !m.Earlier {
			delete(inside, m.Position)
		}
		return len(inside) > 0
	})
	return slices.DeleteFunc(found, func(s Surplus) bool { return !inside[s.Position] }), err
}

// readLater visits at most maxMessages messages that arrived after a reader was opened.
func readLater(ctx context.Context, r readback.Reader, log string, visit func(readback.Message) bool) error {
	read := 0
	return r.Read(ctx, log, func(m readback.Message) bool {
		read++
		return (m.Earlier || visit(m)) && read < maxMessages
	})
}

// describe returns an excerpt of a message's body, or of its first field.
func describe(m *readback.Message) string {
	if m.FieldsOnly && len(m.Headers) > 0 {
		return excerpt([]byte(m.Headers[0].Name+"="+m.Headers[0].Value), 0)
	}
	return excerpt(m.Body, 0)
}

// copies returns the messages that repeat the body of a row's message on another target.
func (m *matcher) copies() (total Surplus) {
	for _, e := range m.rows {
		if e.found == nil {
			continue
		}
		for o := range m.candidates(e, distinctiveBody) {
			if o.Earlier || o.Target == e.found.Target {
				continue
			}
			if total.Messages++; total.Messages == 1 {
				total.Position, total.Row = o.Position, e.row.Record.Row
			}
		}
	}
	return total
}
