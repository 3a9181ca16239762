package mapping

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
)

// Values of Spec.Delivered.
const (
	ByMark   = "mark"   // the row's status or published_at is set
	ByDelete = "delete" // the row is deleted
	ByNote   = "note"   // the row's ID is stored in {done}
)

// Prefixes of the tables that hold the delivery state.
const (
	AdoptedPrefix = "outbox_row_"
	mysqlPrefix   = "outbox_" // of Outrider's own MySQL outbox
)

// Spec is a mapping as it was configured. rowstore.Table documents the fields.
type Spec struct {
	Name, ID, EventID, AggregateType, AggregateID, Type, Key string
	Payload, LargeObjects, ContentType, Headers              string
	CreatedAt, AvailableAt, PublishedAt, Zone, Unit          string
	Attempts, AttemptsCount, Error, Result, NextAttempt      string
	ClaimedBy, ClaimedAt, Version, Delivered, OnUpdateZone   string
	Where, ExpiresAt, Topic, MaxAttempts, MaxRetries         string
	OutsideWhere                                             string

	Order, ClaimOrder, HeaderColumns, Except, AlsoPending, IgnoreStatus []string

	Status                        *Status
	TimestampZone                 *TimestampZone
	OnDelivery, OnFailure         map[string]string
	RetryDelays                   map[string]time.Duration
	StuckAfter, MinAge            time.Duration
	Unordered, NoPayload, Workers bool

	// NativeTasks is true for the task table that Outrider's migrations create.
	NativeTasks bool

	// These record which keys were set before WithDefaults filled them in; see Use.
	statesZone, statesUnit, statesDiscarded bool
}

// Status is the status column and its values. rowstore.Status documents the fields.
type Status struct {
	Column, Pending, Publishing, Published, Failed, Discarded string
}

// TimestampZone is the zone of some MySQL TIMESTAMP columns. rowstore.TimestampZone documents the fields.
type TimestampZone struct {
	Zone    string
	Columns []string
}

// WithDefaults returns the Spec with its empty settings filled in.
func (s Spec) WithDefaults() *Spec {
	s.ID = cmp.Or(s.ID, "id")
	s.AggregateID = cmp.Or(s.AggregateID, s.ID)
	s.ContentType = cmp.Or(s.ContentType, "=application/json")
	s.statesZone, s.statesUnit, s.statesDiscarded = s.Zone != "", s.Unit != "", s.Status != nil && s.Status.Discarded != ""
	s.Zone, s.Unit = cmp.Or(s.Zone, "UTC"), cmp.Or(s.Unit, "ms")
	s.AttemptsCount = cmp.Or(s.AttemptsCount, "failures")
	s.StuckAfter = cmp.Or(s.StuckAfter, 5*time.Minute)
	if s.Status != nil {
		status := *s.Status
		status.Column = cmp.Or(status.Column, "status")
		status.Pending, status.Published = cmp.Or(status.Pending, "PENDING"), cmp.Or(status.Published, "PUBLISHED")
		status.Discarded = cmp.Or(status.Discarded, status.Published)
		s.Status = &status
	}
	if s.Status == nil && s.PublishedAt == "" {
		s.Delivered = cmp.Or(s.Delivered, ByNote)
	}
	s.Delivered = cmp.Or(s.Delivered, ByMark)
	return &s
}

// HasWorkers reports whether task workers process the table, instead of relays.
func (s *Spec) HasWorkers() bool { return s.Workers || s.NativeTasks }

// DelaysInClaimedAt reports whether a pending task is due at its ClaimedAt plus the retry delay.
func (s *Spec) DelaysInClaimedAt() bool { return s.Workers && s.NextAttempt == "" }

// RetryDelay returns the entry of RetryDelays for a task type.
func (s *Spec) RetryDelay(taskType string) time.Duration {
	return cmp.Or(s.RetryDelays[taskType], s.RetryDelays[""])
}

// MaxRetryDelay returns the largest of RetryDelays.
func (s *Spec) MaxRetryDelay() (longest time.Duration) {
	for _, delay := range s.RetryDelays {
		longest = max(longest, delay)
	}
	return longest
}

// MarksClaims reports whether a claimed row has its own status value.
func (s *Spec) MarksClaims() bool { return s.Status != nil && s.Status.Publishing != "" }

// HasFailedStatus reports whether a FAILED row has its own status value.
func (s *Spec) HasFailedStatus() bool { return s.Status != nil && s.Status.Failed != "" }

// HasDiscardedStatus reports whether the table distinguishes discarded from published rows.
func (s *Spec) HasDiscardedStatus() bool {
	return s.Status != nil && s.Status.Discarded != s.Status.Published
}

// CountsClaims reports whether the attempts column counts claims instead of failures.
func (s *Spec) CountsClaims() bool { return s.AttemptsCount == "claims" }

// LimitColumn returns the column with a task's own limit on attempts or retries, or "".
func (s *Spec) LimitColumn() string { return cmp.Or(s.MaxAttempts, s.MaxRetries) }

// TaskOnlyKey returns the first key that is set although only task workers can apply it, or "".
func (s *Spec) TaskOnlyKey() string {
	switch {
	case len(s.ClaimOrder) > 0:
		return "claim_order"
	case s.MaxAttempts != "":
		return "max_attempts"
	case s.MaxRetries != "":
		return "max_retries"
	case len(s.OnFailure) > 0:
		return onFailureKey
	}
	return ""
}

// PendingValues returns the status values of rows that are to be sent.
func (s *Spec) PendingValues() []string {
	return append([]string{s.Status.Pending}, s.AlsoPending...)
}

// Setting is a configuration key and the column that it names.
type Setting struct{ Key, Column string }

// Written returns the mapped columns that a relay writes.
func (s *Spec) Written() []Setting {
	written := []Setting{
		{"published_at", s.PublishedAt}, {"attempts", s.Attempts}, {"error", s.Error}, {"result", s.Result}, {"next_attempt", s.NextAttempt},
		{"claimed_by", s.ClaimedBy}, {"claimed_at", s.ClaimedAt}, {"version", s.Version},
	}
	if s.Status != nil && s.Delivered != ByDelete {
		written = append(written, Setting{"status.column", s.Status.Column})
	}
	for _, further := range s.furtherWrites() {
		if !slices.ContainsFunc(written, func(w Setting) bool { return w.Column == further.column }) {
			written = append(written, Setting{further.key(), further.column})
		}
	}
	return slices.DeleteFunc(written, func(w Setting) bool { return w.Column == "" })
}

// IsControlColumn reports whether a column is the status or is written by a relay.
func (s *Spec) IsControlColumn(name string) bool {
	return s.Status != nil && s.Status.Column == name || slices.ContainsFunc(s.Written(), func(w Setting) bool { return w.Column == name })
}

// RecordColumns returns the columns from which a record is made, sorted by name. Queries read no
// others, because the role may lack the privilege.
func (t *Table) RecordColumns() []string {
	names := append([]string{t.ID, t.CreatedAt, t.AvailableAt, t.Version, t.Attempts, t.LimitColumn(), t.NextAttempt}, t.Order...)
	for _, s := range slices.Concat(t.fields(), t.contents()) {
		names = append(names, t.sql.columnsOf(s.Column)...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" || strings.HasPrefix(name, "=") })
}

// identifies reports whether a column identifies, orders or excludes events.
func (s *Spec) identifies(name string) bool {
	return slices.Contains(slices.Concat([]string{s.ID, s.EventID, s.AggregateType, s.AggregateID, s.Type, s.Key, s.CreatedAt}, s.Order, s.Except), name)
}

// topicHeader is the header that carries Spec.Topic.
const topicHeader = "topic"

// singleHeaders returns HeaderColumns, followed by Topic in the same form.
func (s *Spec) singleHeaders() []string {
	if s.Topic == "" {
		return s.HeaderColumns
	}
	return append(slices.Clip(s.HeaderColumns), topicHeader+"="+s.Topic)
}

// headerSources returns the settings for the values of singleHeaders.
func (s *Spec) headerSources() []string {
	headers := s.singleHeaders()
	names := make([]string, len(headers))
	for i, h := range headers {
		_, names[i] = splitHeader(h)
	}
	return names
}

// splitHeader splits HEADER=COLUMN. A header without = is named after its column.
func splitHeader(setting string) (header, column string) {
	header, column, renamed := strings.Cut(setting, "=")
	if !renamed {
		column = header
	}
	return header, column
}

// Unsupported returns the error for an operation that the mapping cannot express.
func (s *Spec) Unsupported(cause, hint string) error {
	return outrider.WithHint(fmt.Errorf("table %s: %w: %s", s.Name, errors.ErrUnsupported, cause), hint)
}

// ParseClaimTerm splits a term of ClaimOrder, such as "run_at desc nulls last". nulls is "first",
// "last", or empty if the database decides.
func ParseClaimTerm(term string) (column string, desc bool, nulls string) {
	column = strings.TrimSpace(term)
	cut := func(suffix string) bool {
		at := len(column) - len(suffix)
		if at <= 0 || !strings.EqualFold(column[at:], suffix) {
			return false
		}
		column = strings.TrimSpace(column[:at])
		return true
	}
	for _, n := range []string{"first", "last"} {
		if cut(" nulls " + n) {
			nulls = n
		}
	}
	if desc = cut(" desc"); !desc {
		cut(" asc")
	}
	return column, desc, nulls
}
