package pgcdc

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/store"
)

type column struct {
	name string
	kind capture.Kind
	// userType may be a domain, whose kind is that of the present column.
	userType bool
}

// absence is a mapped column that rows lack. Those that committed at or after since are unmappable.
type absence struct {
	name  string
	since int64
}

// layout applies the mapping to rows with a given list of columns. It must produce the
// same events as the SQL in package capture.
type layout struct {
	plan    *capture.Plan
	columns []column
	absent  []absence

	id, eventID, aggregateType, aggregateID, eventType, key source
	contentType, payload, headers, createdAt, availableAt   source
	headerColumns                                           []source
}

func newLayout(p *capture.Plan, columns []column) *layout {
	find := func(name string) source {
		if constant, ok := strings.CutPrefix(name, "="); ok {
			return source{index: -1, constant: []byte(constant)}
		}
		i := indexOf(columns, name, p.Origin.Columns[name].Former)
		if i < 0 || name == "" {
			return source{index: -1}
		}
		if columns[i].userType {
			return source{index: i, kind: p.Columns[name].Kind}
		}
		return source{index: i, kind: columns[i].kind}
	}
	l := &layout{
		plan: p, columns: columns, id: find(p.ID), eventID: find(p.EventID), aggregateType: find(p.AggregateType),
		aggregateID: find(p.AggregateID), eventType: find(p.Type), key: find(p.Key), contentType: find(p.ContentType),
		payload: find(p.Payload), headers: find(p.Headers), createdAt: find(p.CreatedAt), availableAt: find(p.AvailableAt),
	}
	if p.Unordered {
		l.key = find("=")
	}
	for _, h := range p.HeaderColumns {
		s := find(h.Column)
		if l.headerColumns = append(l.headerColumns, s); s.index < 0 { // earlier rows may precede ADD COLUMN
			l.absent = append(l.absent, absence{h.Column, p.Origin.Columns[h.Column].Since})
		}
	}
	for _, name := range p.FieldColumns() {
		if find(name).index < 0 {
			l.absent = append(l.absent, absence{name: name})
		}
	}
	return l
}

// indexOf finds a column by its present name, or else by a former one. It returns -1 if there is none.
func indexOf(columns []column, name string, former []string) int {
	i := slices.IndexFunc(columns, func(c column) bool { return c.name == name })
	if i < 0 && len(former) > 0 {
		return indexOf(columns, former[0], former[1:])
	}
	return i
}

// mapRow fills in e. If a mapped column is missing, the payload is the whole row.
func (l *layout) mapRow(e *event, row [][]byte, commitLSN int64) {
	l.mapValues(e, row)
	missing := slices.IndexFunc(l.absent, func(a absence) bool { return commitLSN >= a.since })
	if missing < 0 {
		return
	}
	raw := map[string]string{}
	for i, value := range row {
		if value != nil {
			raw[l.columns[i].name] = string(value)
		}
	}
	e.payload, _ = json.Marshal(raw) // strings always encode
	e.contentType = defaultContentType
	e.fail(fmt.Sprintf("the row has no column %q", l.absent[missing].name))
}

func (l *layout) mapValues(e *event, row [][]byte) {
	e.aggregateType, e.aggregateID, e.eventType = l.aggregateType.text(row), l.aggregateID.text(row), l.eventType.text(row)
	e.key, e.payload = l.key.text(row), l.payload.content(row)
	e.contentType = coalesce(l.contentType.text(row), defaultContentType)
	l.mapHeaders(e, row)
	l.mapID(e, coalesce(l.eventID.text(row), l.id.text(row)))
	if key := coalesce(e.key, e.aggregateID); key == nil {
		e.headers[header.NullKey] = "true"
	} else if len(key) > capture.MaxKeyBytes {
		e.key, e.headers[header.LongKey] = []byte{}, string(key)
		e.fail(capture.ProblemLongKey)
	}
	created, createdOK := parseTime(l.createdAt.text(row), l.plan)
	available, availableOK := parseTime(l.availableAt.text(row), l.plan)
	e.createdAt, e.availableAt = cmp.Or(created, e.createdAt), available
	if !createdOK || !availableOK {
		e.fail(capture.ProblemTime)
	}
}

func (l *layout) mapHeaders(e *event, row [][]byte) {
	if object := l.headers.text(row); object != nil {
		var rec outrider.Record
		store.DecodeHeaders(object, &rec)
		maps.Copy(e.headers, rec.Headers)
		if rec.Traceparent != "" {
			e.headers["traceparent"] = rec.Traceparent
		}
	}
	for i, s := range l.headerColumns {
		if value := s.text(row); value != nil {
			e.headers[l.plan.HeaderColumns[i].Header] = string(value)
		}
	}
}

func (l *layout) mapID(e *event, id []byte) {
	switch {
	case id == nil:
		e.setRandomID()
		e.fail(capture.ProblemNoID)
	case !parseUUID(&e.id, id):
		input := append([]byte(l.plan.Namespace), id...)
		if l.plan.ContentIDs() {
			for _, part := range [...][]byte{e.aggregateID, e.eventType, e.payload} {
				digest := sha256.Sum256(part)
				input = hex.AppendEncode(input, digest[:])
			}
		}
		sum := sha256.Sum256(input)
		copy(e.id[:], sum[:])
		e.setIDVersion()
		e.headers[header.SourceID] = string(id)
	case slices.ContainsFunc(id, func(c byte) bool { return 'A' <= c && c <= 'F' }):
		e.headers[header.SourceID] = string(id)
	}
}

func coalesce(value, fallback []byte) []byte {
	if value == nil {
		return fallback
	}
	return value
}
