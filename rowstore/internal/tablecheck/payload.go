package tablecheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

var errUnmappedPayload = errors.New("no payload is mapped")

// payloadName matches the usual names of a message body, in lower case and without underscores.
var payloadName = regexp.MustCompile(`^(event|message|msg|outbox|json|serialized|raw)?(payload|body|data|content|message|event)(json|text|bytes|blob)?$`)

// payloadSample is the number of rows that a relay examines for an unmapped payload when it starts.
const payloadSample = 1000

// UnmappedPayloads are the readable columns that appear to hold the message body, if the mapping
// has neither Payload nor NoPayload. They must be empty in the rows that are sent.
type UnmappedPayloads struct {
	o       *state.Outbox
	columns []string
}

// FindUnmappedPayloads finds the columns, and fails if one has content in a sample of the table.
func FindUnmappedPayloads(ctx context.Context, o *state.Outbox) (UnmappedPayloads, error) {
	p := UnmappedPayloads{o: o}
	if o.Payload != "" || o.NoPayload || o.HasWorkers() {
		return p, nil
	}
	for _, name := range slices.Sorted(maps.Keys(o.Columns)) {
		mapped := o.MapsColumn(name) || slices.Contains(o.Except, name) || o.IsControlColumn(name)
		if mapped || !slices.Contains([]sqldb.Class{sqldb.Text, sqldb.Binary, sqldb.Other}, o.Columns[name].Class) ||
			!payloadName.MatchString(strings.ToLower(strings.ReplaceAll(name, "_", ""))) {
			continue
		}
		switch err := o.DB.Rows(ctx, nil, `select `+o.Quote(name)+` from `+o.Quoted+` where 1 = 0`); {
		case err == nil:
			p.columns = append(p.columns, name)
		case !strings.Contains(err.Error(), "denied"):
			return p, err
		}
	}
	return p, p.refuse(ctx, ` limit ?`, payloadSample)
}

// Check fails if one of the columns has content in rows that are about to be sent.
func (p UnmappedPayloads) Check(ctx context.Context, rows map[mapping.SortKey]*state.Row) error {
	if len(p.columns) == 0 {
		return nil
	}
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(rows)), mapping.MaxBatch) {
		in, args := p.o.Keys.In(chunk)
		if err := p.refuse(ctx, ` where `+in, args...); err != nil {
			return err
		}
	}
	return nil
}

// refuse fails if one of the columns has content in the rows that clauses select.
func (p UnmappedPayloads) refuse(ctx context.Context, clauses string, args ...any) error {
	o := p.o
	for _, name := range p.columns {
		var size int64
		query := `select coalesce(max(outrider_size), 0) from (select octet_length(` + o.Text(name) + `) as outrider_size from ` + o.Quoted + clauses + `) sample`
		if err := o.DB.Row(ctx, []any{&size}, query, args...); err != nil {
			return err
		}
		if size > 0 {
			return outrider.WithHint(fmt.Errorf("table %s: column %s has content, but %w, so rows would be sent without it and recorded as delivered", o.Name, name, errUnmappedPayload),
				"add `payload: "+name+"` to the mapping, or `no_payload: true` to send empty messages")
		}
	}
	return nil
}

// DiagnosePayload reports the mapping that FindUnmappedPayloads refuses.
func DiagnosePayload(ctx context.Context, o *state.Outbox) ([]store.Finding, error) {
	_, err := FindUnmappedPayloads(ctx, o)
	if errors.Is(err, errUnmappedPayload) {
		return []store.Finding{dbcheck.FromError("config-invalid", err)}, nil
	}
	return nil, err
}
