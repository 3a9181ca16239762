package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/dbcheck"
	"github.com/outrider-dev/outrider/store"
)

var errUnmappedPayload = errors.New("no payload is mapped")

// payloadName matches the usual names of a message body, in lower case and without underscores.
var payloadName = regexp.MustCompile(`^(event|message|msg|outbox|json|serialized|raw)?(payload|body|data|content|message|event)(json|text|bytes|blob)?$`)

// payloadSample is the number of rows that a relay examines for an unmapped payload when it starts.
const payloadSample = 1000

// unmappedPayloads returns the readable columns that appear to hold the message body, if the
// mapping has neither Payload nor NoPayload.
func (s *Store) unmappedPayloads(ctx context.Context) (names []string, err error) {
	e := s.events
	if e.Payload != "" || e.NoPayload || e.hasWorkers() {
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(e.columns)) {
		c := e.columns[name]
		mapped := slices.Contains(e.madeOf(), e.col(name)) || slices.Contains(e.Except, name) || e.Status != nil && e.Status.Column == name ||
			slices.ContainsFunc(e.written(), func(w [2]string) bool { return w[1] == name })
		if mapped || !slices.Contains([]class{texts, binaries, others}, c.class) || !payloadName.MatchString(strings.ToLower(strings.ReplaceAll(name, "_", ""))) {
			continue
		}
		switch err := s.rows(ctx, func(*sql.Rows) error { return nil }, `select `+e.col(name)+` from `+e.table+` where 1 = 0`); {
		case err == nil:
			names = append(names, name)
		case !strings.Contains(err.Error(), "denied"):
			return nil, err
		}
	}
	return names, nil
}

// refuseUnmappedPayload fails if one of the columns has content in the rows that clauses select.
func (s *Store) refuseUnmappedPayload(ctx context.Context, columns []string, clauses string, args ...any) error {
	e := s.events
	for _, name := range columns {
		var size int64
		query := `select coalesce(max(outrider_size), 0) from (select octet_length(` + e.text1(name) + `) as outrider_size from ` + e.table + clauses + `) sample`
		if err := s.row(ctx, []any{&size}, query, args...); err != nil {
			return err
		}
		if size > 0 {
			return outrider.WithHint(fmt.Errorf("table %s: column %s has content, but %w, so rows would be sent without it and recorded as delivered", e.Name, name, errUnmappedPayload),
				"add `payload: "+name+"` to the mapping, or `no_payload: true` to send empty messages")
		}
	}
	return nil
}

// checkPayloadMapped examines a sample of the table, and returns the columns that claims must check.
func (s *Store) checkPayloadMapped(ctx context.Context) ([]string, error) {
	columns, err := s.unmappedPayloads(ctx)
	if err != nil {
		return nil, err
	}
	return columns, s.refuseUnmappedPayload(ctx, columns, ` limit ?`, payloadSample)
}

// diagnosePayload reports the mapping that Join refuses.
func (s *Store) diagnosePayload(ctx context.Context) ([]store.Finding, error) {
	_, err := s.checkPayloadMapped(ctx)
	if errors.Is(err, errUnmappedPayload) {
		return []store.Finding{dbcheck.FromError("config-invalid", err)}, nil
	}
	return nil, err
}

// checkPayloads stops delivery if a row that was read has content in an unmapped payload column.
func (ses *session) checkPayloads(ctx context.Context, rows map[place]*row) error {
	if len(ses.unmappedPayloads) == 0 {
		return nil
	}
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(rows)), most) {
		in, args := ses.in(chunk)
		if err := ses.st.refuseUnmappedPayload(ctx, ses.unmappedPayloads, ` where `+in, args...); err != nil {
			return err
		}
	}
	return nil
}
