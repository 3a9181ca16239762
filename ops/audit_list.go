package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// maxAuditPage is the most entries that one query reads.
const maxAuditPage = 1000

// AuditRequest selects audit entries. Empty fields match all entries.
type AuditRequest struct {
	Actor string `json:"actor,omitempty"`
	// Action "redrive" also matches "redrive.start" and the other steps.
	Action      string `json:"action,omitempty"`
	Operation   string `json:"operation,omitempty"`
	Destination string `json:"destination,omitempty"`
	Table       string `json:"table,omitempty"`
	// Since (inclusive) and Until (exclusive) are times, dates or ages such as "2h".
	Since string `json:"since,omitempty"`
	Until string `json:"until,omitempty"`
	// Cursor is the Next of the previous page.
	Cursor string `json:"cursor,omitempty"`
	// Limit is at most 1,000. Default: 50.
	Limit int `json:"limit,omitempty"`
}

// AuditPage is a page of the audit log, newest first.
type AuditPage struct {
	Entries []AuditEntry `json:"entries"`
	// Next is the Cursor of the next page, or empty at the end.
	Next string `json:"next,omitempty"`
}

// AuditEntry is a recorded change.
type AuditEntry struct {
	ID    string    `json:"id"`
	At    time.Time `json:"at"`
	Table string    `json:"table"`
	Actor Actor     `json:"actor"`
	AuditRecord
	Hash string `json:"hash"`
}

// ListAudit returns a page of the database's audit log.
func (l *AuditLog) ListAudit(ctx context.Context, r AuditRequest) (AuditPage, error) {
	selected, err := r.parse(time.Now())
	if err != nil {
		return AuditPage{}, err
	}
	if err := l.Ready(ctx); err != nil {
		return AuditPage{}, err
	}
	limit := cmp.Or(r.Limit, 50)
	rows, err := l.db.Audit.Rows(ctx, selected, limit+1)
	if err != nil {
		return AuditPage{}, fmt.Errorf("read the audit log: %w", err)
	}
	page := AuditPage{Entries: make([]AuditEntry, min(limit, len(rows)))}
	for i := range page.Entries {
		page.Entries[i] = auditEntry(ctx, rows[i])
	}
	if len(rows) > limit {
		page.Next = page.Entries[limit-1].ID
	}
	return page, nil
}

func (r AuditRequest) parse(now time.Time) (f opsdb.AuditFilter, err error) {
	f = opsdb.AuditFilter{
		Table: strings.TrimSpace(r.Table), Actor: strings.TrimSpace(r.Actor), Action: strings.ToLower(strings.TrimSpace(r.Action)),
		Operation: strings.TrimSpace(r.Operation), Destination: strings.TrimSpace(r.Destination),
	}
	if r.Limit < 0 || r.Limit > maxAuditPage {
		return f, errorf(ErrInvalid, "limit %d is not between 1 and %d", r.Limit, maxAuditPage)
	}
	if r.Cursor != "" {
		if f.BeforeID, err = strconv.ParseInt(r.Cursor, 10, 64); err != nil || f.BeforeID < 1 {
			return f, errorf(ErrInvalid, "cursor %q is not the ID of an audit entry", r.Cursor)
		}
	}
	period, err := filter.Parse(auditBound("since", r.Since) + " " + auditBound("until", r.Until))
	if err != nil {
		return f, outrider.WithHint(errorf(ErrInvalid, "since %q or until %q is not a time", r.Since, r.Until),
			"use an age such as 2h or 7d, a date, or a time such as 2026-01-31T09:00:00Z")
	}
	bounds := period.Params(now)
	f.Since, f.Until = bounds.Since, bounds.Until
	return f, nil
}

// auditBound returns a filter term, so that times have the same syntax as for events.
func auditBound(field, value string) string {
	if value = strings.TrimSpace(value); value == "" {
		return ""
	}
	return filter.Term(field, value)
}

func auditEntry(ctx context.Context, r opsdb.AuditRow) AuditEntry {
	e := AuditEntry{ID: strconv.FormatInt(r.ID, 10), At: r.At, Table: r.Table, Actor: Actor{Name: r.Actor, Origin: r.Origin}, Hash: r.Hash}
	if json.Unmarshal([]byte(r.Details), &e.AuditRecord) != nil {
		e.Detail = r.Details // a damaged entry must not hide the others
	}
	e.Action, e.Operation, e.Destination = r.Action, r.Operation, r.Destination
	return visibleAuditEntry(ctx, e)
}
