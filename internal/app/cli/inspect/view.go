package inspect

import (
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// The shapes of what is printed as JSON. Ids are strings, so that no reader
// rounds them; durations are seconds; times are RFC 3339.

// StatusView is the result of status.
type StatusView struct {
	Sources []sourceView `json:"sources"`
}

type sourceView struct {
	Source       string            `json:"source"`
	Destinations []destinationView `json:"destinations"`
	Relays       []ops.RelayStatus `json:"relays"`
	OpenGaps     int               `json:"open_gaps,omitempty"`
	Batches      *ops.OpenBatches  `json:"batches,omitempty"`
	Warnings     []string          `json:"warnings,omitempty"`
	monitorView
}

type destinationView struct {
	Name          string            `json:"name"`
	OldestPending float64           `json:"oldest_pending_seconds"`
	OldestBlocked float64           `json:"oldest_blocked_seconds"`
	OldestFailed  float64           `json:"oldest_failed_seconds"`
	Pending       store.Count       `json:"pending"`
	Publishing    store.Count       `json:"publishing"`
	Waiting       store.Count       `json:"waiting"`
	Scheduled     store.Count       `json:"scheduled"`
	Failed        store.Count       `json:"failed"`
	FailedByType  map[string]int64  `json:"failed_by_type,omitempty"`
	BlockedKeys   store.Count       `json:"blocked_keys"`
	Excluded      store.Count       `json:"excluded,omitzero"`
	Expired       store.Count       `json:"expired,omitzero"`
	Leases        []ops.LeaseStatus `json:"leases"`

	LastDelivery      *float64             `json:"last_delivery_seconds,omitempty"`
	FailedUnique      int64                `json:"failed_unique,omitempty"`
	HeldTypes         map[string]time.Time `json:"held_types,omitempty"`
	HeldGroups        []ops.HeldGroup      `json:"held_groups,omitempty"`
	OmittedHeldGroups int                  `json:"omitted_held_groups,omitempty"`
	QueuedTypes       []ops.QueuedType     `json:"queued_types,omitempty"`
	OtherTypes        store.Count          `json:"other_types,omitzero"`
	Schedules         []ops.RecurringTask  `json:"schedules,omitempty"`
}

type entryView struct {
	Destination   string          `json:"destination"`
	Row           string          `json:"row"`
	EventID       string          `json:"event_id"`
	Type          string          `json:"type"`
	AggregateType string          `json:"aggregate_type"`
	AggregateID   string          `json:"aggregate_id"`
	Key           string          `json:"key"`
	Unordered     bool            `json:"unordered,omitempty"`
	State         string          `json:"state"`
	Reason        string          `json:"reason,omitempty"`
	Delivery      string          `json:"delivery,omitempty"`
	Attempts      int             `json:"attempts"`
	Class         string          `json:"class,omitempty"`
	Message       string          `json:"message,omitempty"`
	CreatedAt     output.Instant  `json:"created_at"`
	LastFailure   *output.Instant `json:"last_failure,omitempty"`
	ClaimedBy     string          `json:"claimed_by,omitempty"`
	DueIn         float64         `json:"due_in_seconds,omitempty"`

	Task *ops.TaskDetails `json:"task,omitempty"`
}

// ListView is the result of list.
type ListView struct {
	Entries []entryView `json:"entries"`
	// After is what --after takes for the next page; absent at the end.
	After string `json:"after,omitempty"`
	// Note says why there are no entries, where that needs saying.
	Note string `json:"note,omitempty"`
}

type eventView struct {
	Row           string            `json:"row"`
	Gone          bool              `json:"gone,omitempty"` // the row was deleted; this is what is left
	ID            string            `json:"id"`
	Type          string            `json:"type"`
	AggregateType string            `json:"aggregate_type"`
	AggregateID   string            `json:"aggregate_id"`
	Key           string            `json:"key"`
	Unordered     bool              `json:"unordered,omitempty"`
	ContentType   string            `json:"content_type"`
	Headers       map[string]string `json:"headers,omitempty"`
	Traceparent   string            `json:"traceparent,omitempty"`
	Lane          int               `json:"lane"`
	CreatedAt     output.Instant    `json:"created_at"`
	AvailableAt   *output.Instant   `json:"available_at,omitempty"`
	// Payload is the payload if it is valid UTF-8, PayloadBase64 if not.
	Payload       *string     `json:"payload,omitempty"`
	PayloadBase64 []byte      `json:"payload_base64,omitempty"`
	Destinations  []entryView `json:"destinations"`
	// Resend has the verdict for each destination.
	Resend map[string]ops.Resend `json:"resend,omitempty"`
	Batch  *ops.Batch            `json:"batch,omitempty"`
}

type showView struct {
	Events []eventView `json:"events"`
}

func viewStatus(source string, s ops.SourceStatus) sourceView {
	v := sourceView{Source: source, Destinations: []destinationView{}, Relays: []ops.RelayStatus{}, OpenGaps: s.OpenGaps, Batches: s.Batches, Warnings: s.Warnings}
	for _, d := range s.Destinations {
		dv := destinationView{
			Name: d.Name, OldestPending: output.Seconds(output.Duration(d.OldestPendingSeconds)), OldestBlocked: output.Seconds(output.Duration(d.OldestBlockedSeconds)),
			OldestFailed: output.Seconds(output.Duration(d.OldestFailedSeconds)), Pending: d.Pending, Publishing: d.Publishing,
			Waiting: d.Waiting, Scheduled: d.Scheduled, Failed: d.Failed, FailedByType: d.FailedByType, BlockedKeys: d.BlockedKeys,
			Excluded: d.Excluded, Expired: d.Expired, FailedUnique: d.FailedUnique, Leases: []ops.LeaseStatus{},
			HeldTypes: d.HeldTypes, HeldGroups: d.HeldGroups, OmittedHeldGroups: d.OmittedHeldGroups, QueuedTypes: d.QueuedTypes, OtherTypes: d.OtherTypes, Schedules: d.Schedules,
		}
		if age := d.LastDeliverySeconds; age != nil {
			dv.LastDelivery = new(output.Seconds(output.Duration(*age)))
		}
		for _, l := range d.Leases {
			l.ExpiresSeconds = output.Seconds(output.Duration(l.ExpiresSeconds))
			dv.Leases = append(dv.Leases, l)
		}
		v.Destinations = append(v.Destinations, dv)
	}
	for _, r := range s.Relays {
		r.SeenSeconds = output.Seconds(output.Duration(r.SeenSeconds))
		v.Relays = append(v.Relays, r)
	}
	return v
}

func viewEntry(e ops.Event) entryView {
	return entryView{
		Destination: e.Destination, Row: e.Row, EventID: e.EventID, Type: e.Type,
		AggregateType: e.AggregateType, AggregateID: e.AggregateID, Key: e.Key, Unordered: e.Unordered,
		State: output.StateName(e), Reason: e.Reason, Delivery: string(e.Delivery), Attempts: e.Attempts, Class: e.Class, Message: e.Message,
		CreatedAt: output.Instant{Time: e.CreatedAt.UTC()}, LastFailure: output.TimeOrNil(e.LastFailure), DueIn: output.Seconds(output.Duration(e.DueInSeconds)), Task: e.Task,
		ClaimedBy: e.ClaimedBy,
	}
}

func viewEvent(r ops.EventDetail) eventView {
	v := eventView{
		Row: r.Row, Gone: r.Deleted, ID: r.ID, Type: r.Type, AggregateType: r.AggregateType, AggregateID: r.AggregateID,
		Key: r.Key, Unordered: r.Unordered, ContentType: r.ContentType, Headers: r.Headers,
		Traceparent: r.Traceparent, Lane: r.Lane, CreatedAt: output.Instant{Time: r.CreatedAt.UTC()},
		AvailableAt: output.TimeOrNil(r.AvailableAt), Destinations: []entryView{}, Resend: r.Resend, Batch: r.Batch,
	}
	v.Payload, v.PayloadBase64 = output.Payload(r.Payload.Bytes())
	for _, e := range r.Destinations {
		v.Destinations = append(v.Destinations, viewEntry(e))
	}
	return v
}

// monitorView is the part of a source's status that the store does not provide.
type monitorView struct {
	SLA      []ops.SLAAge           `json:"sla,omitempty"`
	Breakers []ops.BreakerState     `json:"breakers,omitempty"`
	Pauses   []ops.DestinationPause `json:"pauses,omitempty"`
	Capture  *ops.CaptureStatus     `json:"capture,omitempty"`
	causesView
	Processes []ops.Process `json:"processes,omitempty"`
	Reasons   []ops.Finding `json:"reasons,omitempty"`
}

func viewMonitor(o ops.Overview) monitorView {
	return monitorView{
		SLA: o.SLA.Ages, Breakers: o.Breakers.Destinations, Pauses: o.Pauses, Capture: o.Status.Capture,
		causesView: viewCauses(o.Causes, "", o.CausesErr), Processes: o.Status.Processes,
	}
}
