package ops

import (
	"context"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// StatusRequest has the options of Queries.Status.
type StatusRequest struct {
	// Brief saves the queries for Processes, Capture, Conditions, Batches, last deliveries, queued types and the pauses of schedules. It is not sent to a server.
	Brief bool `json:"-"`
}

// SourceStatus is the state of one table. store.Status documents its fields.
type SourceStatus struct {
	Source                   string              `json:"source"`
	Table                    string              `json:"table"`
	Tasks                    bool                `json:"tasks,omitempty"`
	Destinations             []DestinationStatus `json:"destinations"`
	Relays                   []RelayStatus       `json:"relays"`
	Processes                []Process           `json:"processes,omitempty"` // the running relays and workers, with their versions
	Storage                  store.Storage       `json:"storage"`
	OldestTransactionSeconds float64             `json:"oldest_transaction_seconds"`
	OpenGaps                 int                 `json:"open_gaps,omitempty"`
	NeedsRebase              bool                `json:"needs_rebase,omitempty"`
	Warnings                 []string            `json:"warnings,omitempty"`
	// DiscardWrites describes what a discard changes in an adopted table.
	DiscardWrites string         `json:"discard_writes,omitempty"`
	Capture       *CaptureStatus `json:"capture,omitempty"`
	// Batches is nil if no batch of tasks is open.
	Batches *OpenBatches `json:"batches,omitempty"`
	// Conditions are the findings that cannot be derived from the other fields. Overview.Reasons includes them.
	Conditions []Finding `json:"conditions,omitempty"`
}

// DestinationStatus is the backlog of a destination; see store.DestinationStatus.
type DestinationStatus struct {
	Name                 string           `json:"name"`
	OldestPendingSeconds float64          `json:"oldest_pending_seconds"`
	OldestBlockedSeconds float64          `json:"oldest_blocked_seconds"`
	OldestFailedSeconds  float64          `json:"oldest_failed_seconds"`
	Pending              store.Count      `json:"pending"`
	Publishing           store.Count      `json:"publishing"`
	Stuck                store.Count      `json:"stuck"`
	Waiting              store.Count      `json:"waiting"`
	Scheduled            store.Count      `json:"scheduled"`
	Failed               store.Count      `json:"failed"`
	FailedByType         map[string]int64 `json:"failed_by_type,omitempty"`
	BlockedKeys          store.Count      `json:"blocked_keys"`
	Excluded             store.Count      `json:"excluded"`
	Expired              store.Count      `json:"expired,omitzero"`
	IncludeSQL           string           `json:"include_sql,omitempty"`
	Leases               []LeaseStatus    `json:"leases"`
	// LastDeliverySeconds is the age of the last delivery or completed task in the samples of
	// relays and workers. It is nil if that is unknown.
	LastDeliverySeconds *float64 `json:"last_delivery_seconds,omitempty"`
	// FailedUnique counts the FAILED tasks that hold a unique key.
	FailedUnique int64 `json:"failed_unique,omitempty"`
	// HeldTypes has the end of the hold of each task type that no worker claims because its handler has asked for a delay.
	HeldTypes map[string]time.Time `json:"held_types,omitempty"`
	// HeldGroups has the 100 holds of groups that end last. OmittedHeldGroups counts the others.
	HeldGroups        []HeldGroup `json:"held_groups,omitempty"`
	OmittedHeldGroups int         `json:"omitted_held_groups,omitempty"`
	// QueuedTypes has the ten types with the most Pending tasks. OtherTypes counts the remaining tasks.
	QueuedTypes []QueuedType `json:"queued_types,omitempty"`
	OtherTypes  store.Count  `json:"other_types,omitzero"`
	// Schedules has the recurring tasks, by name.
	Schedules []RecurringTask `json:"schedules,omitempty"`
	// Unconfigured reports that there is a configuration, and that it does not define the destination.
	Unconfigured bool `json:"unconfigured,omitempty"`
}

// LeaseStatus is the ownership of a set of lanes; see store.LeaseStatus.
type LeaseStatus struct {
	ID             string  `json:"id"`
	Lanes          int     `json:"lanes"`
	Owner          string  `json:"owner,omitempty"`
	Epoch          string  `json:"epoch"`
	ExpiresSeconds float64 `json:"expires_seconds"`
	Held           bool    `json:"held"`
	Gone           bool    `json:"gone,omitempty"`
}

// RelayStatus is a registered relay. Gone reports that it is disconnected.
type RelayStatus struct {
	Name        string  `json:"name"`
	SeenSeconds float64 `json:"seen_seconds"`
	Gone        bool    `json:"gone,omitempty"`
}

// Status returns the backlog of each destination, oldest first.
func (q *Queries) Status(ctx context.Context, r StatusRequest) (SourceStatus, error) {
	return guarded(ctx, q.cfg, func(ctx context.Context) (SourceStatus, error) { return q.status(ctx, r) })
}

func (q *Queries) status(ctx context.Context, r StatusRequest) (SourceStatus, error) {
	s, err := q.cfg.store.Status(ctx)
	if err != nil {
		return SourceStatus{}, err
	}
	status := q.newSourceStatus(s)
	if r.Brief {
		return status, nil
	}
	q.setLastDeliveries(ctx, status.Destinations)
	q.setQueues(ctx, status.Destinations, s)
	if status.Capture, err = q.Capture(ctx); err != nil {
		status.Warnings = append(status.Warnings, "cannot read the state of capture: "+q.cfg.Redact(err.Error()))
	}
	if err := q.service.markPausedSchedules(ctx, &status); err != nil {
		status.Warnings = append(status.Warnings, q.cfg.Redact(err.Error()))
	}
	if status.Processes, err = q.service.ProcessesOf(ctx, s); err != nil {
		q.cfg.Logger.Debug("the versions of relays and workers are unknown", "error", err)
	}
	status.Conditions = q.conditions(ctx, s)
	q.setBatches(ctx, &status)
	return status, nil
}

func (q *Queries) newSourceStatus(s store.Status) SourceStatus {
	return SourceStatus{
		Source: q.cfg.Source, Table: q.cfg.Table, Tasks: s.Workers, Storage: s.Storage, Warnings: s.Warnings, DiscardWrites: s.DiscardWrites,
		NeedsRebase: s.NeedsRebase, OldestTransactionSeconds: s.OldestTransaction.Seconds(), OpenGaps: s.OpenGaps,
		Destinations: convertAll(s.Destinations, func(d store.DestinationStatus) DestinationStatus {
			d.Pending.Estimate = d.Pending.Estimate || s.NeedsRebase // new events can appear finished
			out := newDestinationStatus(d)
			out.setTaskStatus(d)
			_, ok := q.service.configuredDestination(d.Name)
			out.Unconfigured = !ok && len(q.cfg.Doctor.Destinations) > 0
			return out
		}),
		Relays: convertAll(s.Relays, func(r store.RelayStatus) RelayStatus {
			return RelayStatus{Name: r.Name, SeenSeconds: r.Seen.Seconds(), Gone: r.Gone}
		}),
	}
}

func newDestinationStatus(d store.DestinationStatus) DestinationStatus {
	return DestinationStatus{
		Name: d.Name, OldestPendingSeconds: d.OldestPending.Seconds(),
		OldestBlockedSeconds: d.OldestBlocked.Seconds(), OldestFailedSeconds: d.OldestFailed.Seconds(),
		Pending: d.Pending, Publishing: d.Publishing, Stuck: d.Stuck, Waiting: d.Waiting, Scheduled: d.Scheduled,
		Failed: d.Failed, FailedByType: d.FailedByType, BlockedKeys: d.BlockedKeys, Excluded: d.Excluded, IncludeSQL: d.IncludeSQL,
		Expired: d.Expired, FailedUnique: d.FailedUnique,
		Leases: convertAll(d.Leases, func(l store.LeaseStatus) LeaseStatus {
			return LeaseStatus{
				ID: strconv.FormatInt(l.ID, 10), Lanes: l.Count, Owner: l.Owner, Epoch: strconv.FormatInt(l.Epoch, 10),
				ExpiresSeconds: l.Expires.Seconds(), Held: l.Held(), Gone: l.Gone,
			}
		}),
	}
}

// StoreStatus converts s to the store's representation, without the leases' lane sets.
func (s SourceStatus) StoreStatus() store.Status {
	return store.Status{
		Workers: s.Tasks, Storage: s.Storage, Warnings: s.Warnings, NeedsRebase: s.NeedsRebase, DiscardWrites: s.DiscardWrites,
		OldestTransaction: secondsToDuration(s.OldestTransactionSeconds),
		OpenGaps:          s.OpenGaps,
		Destinations:      convertAll(s.Destinations, DestinationStatus.storeStatus),
		Relays: convertAll(s.Relays, func(r RelayStatus) store.RelayStatus {
			return store.RelayStatus{Name: r.Name, Seen: secondsToDuration(r.SeenSeconds), Gone: r.Gone}
		}),
	}
}

func (d DestinationStatus) storeStatus() store.DestinationStatus {
	return store.DestinationStatus{
		Name: d.Name, OldestPending: secondsToDuration(d.OldestPendingSeconds),
		OldestBlocked: secondsToDuration(d.OldestBlockedSeconds), OldestFailed: secondsToDuration(d.OldestFailedSeconds),
		Pending: d.Pending, Publishing: d.Publishing, Stuck: d.Stuck, Waiting: d.Waiting, Scheduled: d.Scheduled,
		Failed: d.Failed, FailedByType: d.FailedByType, BlockedKeys: d.BlockedKeys, Excluded: d.Excluded, IncludeSQL: d.IncludeSQL,
		Expired: d.Expired, FailedUnique: d.FailedUnique,
		Leases: convertAll(d.Leases, func(l LeaseStatus) store.LeaseStatus {
			id, _ := strconv.ParseInt(l.ID, 10, 64) // formatted by newDestinationStatus
			epoch, _ := strconv.ParseInt(l.Epoch, 10, 64)
			return store.LeaseStatus{
				ID: id, Count: l.Lanes, Owner: l.Owner, Epoch: epoch, Expires: secondsToDuration(l.ExpiresSeconds), Gone: l.Gone,
			}
		}),
	}
}
