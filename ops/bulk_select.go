package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/ops/internal/untrusted"
	"github.com/outrider-dev/outrider/store"
)

// selector stores the eligible events of a preview as items, a batch at a time.
type selector struct {
	ops     *Operations
	id      string
	actor   string
	request PreviewRequest
	filter  filter.Filter
	policy  OperationPolicy
	queued  bool // see Selection.Queued
	running bool // see Selection.Running

	listed     map[string]bool // for each requested ID, whether an event matched it
	unmatched  []UnmatchedID
	batch      []selectedEvent
	batchBytes int
	summary    selectionSummary
	order      orderCheck
	blocked    blockedKeys
	inbox      inboxCheck
	failures   RedriveSelection
	search     runningSearch
	validation *previewValidation // nil unless requested

	filterIDs       map[string]bool       // like listed, for the IDs in the filter
	expiredArchives []opsdb.ArchiveRecord // that the storage has removed before cleanup
}

type selectedEvent struct {
	store.Scanned
	archived []byte
}

func newSelector(o *Operations, id string, r PreviewRequest, f filter.Filter, p OperationPolicy) *selector {
	s := &selector{ops: o, id: id, request: r, filter: f, policy: p, listed: map[string]bool{}}
	s.inbox.inbox = o.db.Inbox
	s.order.selected = map[destinationKey]map[string]bool{}
	s.queued = r.Verb.acceptsOnly(f.States(), o.cfg.Tasks)
	s.running = s.queued && slices.Contains(f.States(), store.InHand)
	for _, id := range r.IDs {
		s.listed[fold(id)] = false
	}
	s.filterIDs = map[string]bool{}
	ids, _ := f.IDs()
	for _, id := range ids {
		s.filterIDs[fold(id)] = false
	}
	return s
}

func (s *selector) readTable(ctx context.Context) error {
	content := store.EntryOnly
	if s.request.Verb == VerbEdit {
		content = store.WithHeaders // includes the content type
	} else if s.request.Validate {
		content = store.WithPayload
	} else if s.request.Verb.delivers() && len(s.ops.cfg.Matches) > 0 {
		content = store.WithHeaders
	}
	events := s.ops.queries.matches(ctx, s.filter, content)
	if len(s.request.IDs) > 0 {
		events = s.ops.queries.matchesIDs(ctx, s.filter, s.request.IDs, content)
	}
	for e, err := range events {
		if err != nil {
			return wrap("select events", err)
		}
		s.markListed(e.Entry)
		if err := s.add(ctx, selectedEvent{Scanned: e}); err != nil {
			return err
		}
		if limit := s.request.limit; limit > 0 && s.summary.Events >= limit {
			break
		}
	}
	return s.countUnmatchedIDs(ctx)
}

// byID reports whether the request names each event by its ID.
func (s *selector) byID() bool { return len(s.listed)+len(s.filterIDs) > 0 }

// isListed reports whether the request lists an event, or has no list.
func (s *selector) isListed(e store.Entry) bool {
	_, row := s.listed[fold(e.Row)]
	_, id := s.listed[fold(e.EventID)]
	return row || id || len(s.listed) == 0
}

// markListed is isListed, and records that the event's IDs have a match.
func (s *selector) markListed(e store.Entry) bool {
	found := len(s.listed) == 0
	for _, id := range []string{fold(e.Row), fold(e.EventID)} {
		if _, ok := s.listed[id]; ok {
			s.listed[id], found = true, true
		}
		if _, ok := s.filterIDs[id]; ok {
			s.filterIDs[id] = true
		}
	}
	return found
}

func (s *selector) add(ctx context.Context, e selectedEvent) error {
	if reason := ineligibility(s.request.Verb, e.Scanned, s.ops.cfg.Matches[e.Destination], s.queued); reason != "" {
		s.summary.ineligible.add(reason)
		return nil
	}
	if reason := s.blocked.ineligibility(e.Entry); reason != "" {
		s.summary.ineligible.add(reason)
		return nil
	}
	if s.request.Verb.delivers() && isSuperseded(e.Entry) && !s.byID() {
		s.summary.ineligible.add(supersededReason)
		return nil
	}
	if s.request.Verb.action() == store.Redrive {
		if reason := s.failures.leavesOut(e.Entry); reason != "" {
			s.summary.ineligible.add(reason)
			return nil
		}
	}
	if s.request.Verb == VerbEdit {
		if err := s.checkEdit(e.Scanned); err != nil {
			return err
		}
	}
	s.batch, s.batchBytes = append(s.batch, e), s.batchBytes+len(e.archived)
	if e.archived == nil && e.Record != nil {
		s.batchBytes += len(e.Record.Payload)
	}
	if len(s.batch) < store.MaxRows && s.batchBytes < maxArchivedBatch {
		return nil
	}
	return s.flush(ctx)
}

// ineligibility returns why a verb cannot change an event, or "". match is the destination's
// current rule, or nil. queued reports that the verb accepts every state of the filter.
func ineligibility(verb Verb, e store.Scanned, match func(*outrider.Record) bool, queued bool) string {
	switch {
	case !verb.accepts(e.Entry) && !queued:
		return describeState(e.Entry)
	case e.Task == nil && e.Reason == store.ReasonMinAge:
		return whyStillScheduled(e.Entry)
	case e.Erased && verb != VerbDiscard:
		return "the payload is not stored"
	case verb.delivers() && match != nil && e.Record != nil && !match(e.Record):
		return "the destination's match rejects the event"
	case len(e.Row) > opsdb.MaxName:
		return fmt.Sprintf("the row ID is longer than %d bytes", opsdb.MaxName)
	}
	return ""
}

func (s *selector) checkEdit(e store.Scanned) error {
	if len(s.batch) > 0 && s.batch[0].Row != e.Row {
		return outrider.WithHint(errorf(ErrInvalid, "edit changes one event, but several are selected"), "select the event by its ID")
	}
	if e.Record == nil {
		return nil
	}
	mediaType, _, _ := strings.Cut(e.Record.ContentType, ";")
	if mediaType = fold(mediaType); mediaType == "application/json" || strings.HasSuffix(mediaType, "+json") {
		if err := json.Unmarshal(s.request.Payload, new(json.RawMessage)); err != nil {
			return errorf(ErrInvalid, "the event's content type is %s, but the new payload is not valid JSON: %w", mediaType, err)
		}
	}
	return nil
}

// flush stores the batch, except for the events that have reached the replay limit or fail validation.
func (s *selector) flush(ctx context.Context) error {
	if err := s.unmaskBatch(ctx); err != nil {
		return err
	}
	released, err := s.ops.queries.releases(ctx, convertAll(s.batch, func(e selectedEvent) string { return e.EventID }))
	if err != nil {
		return err
	}
	recorder := s.ops.cfg.store
	if s.request.FromArchive {
		recorder = nil
	}
	found, err := readEvidence(ctx, recorder, convertAll(s.batch, func(e selectedEvent) store.Scanned { return e.Scanned }), released)
	if err != nil {
		return err
	}
	var edited map[string][]byte
	if s.validation != nil {
		edited, err = s.ops.editedPayloads(ctx, convertAll(s.batch, func(e selectedEvent) opsdb.Item { return s.newItem(e, released) }))
		if err != nil {
			return err
		}
	}
	var items []opsdb.Item
	for n, e := range s.batch {
		item := s.newItem(e, released)
		if limit := s.policy.MaxReplays; limit > 0 && item.ReplayCount > limit {
			s.summary.ineligible.add(fmt.Sprintf("quarantined: the replay limit of %d is reached", limit))
			continue
		}
		if reason, err := s.violation(ctx, e, edited[item.Edit]); err != nil {
			return err
		} else if reason != "" {
			s.summary.ineligible.addBounded(reason)
			continue
		}
		items = append(items, item)
		s.summary.add(e.Scanned)
		if !s.request.FromArchive && !s.ops.cfg.Tasks {
			s.order.add(e.Entry)
		}
		if s.request.Verb.delivers() {
			s.summary.addVerdict(s.ops.queries.verdict(found[n]))
			if note := redriveNote(e.Entry); note != "" {
				s.summary.warnings.addBounded(note)
			}
			if isSuperseded(e.Entry) {
				s.summary.warnings.addBounded("A newer task has taken its unique key, so running it can repeat that task's work. It is included because it was selected by its ID.")
			}
		}
	}
	if s.summary.Events > MaxOperationEvents {
		return outrider.WithHint(errorf(ErrInvalid, "more than %d events are selected", MaxOperationEvents), "split the selection into ID or time ranges")
	}
	if s.request.Verb == VerbReplay {
		s.inbox.add(ctx, items)
	}
	s.batch, s.batchBytes = nil, 0
	return wrap("store the selection", s.ops.db.Items.Insert(ctx, items))
}

func (s *selector) newItem(e selectedEvent, released releases) opsdb.Item {
	i := opsdb.Item{
		Operation: s.id, SortKey: itemSortKey(e.Entry, s.summary.Events), Destination: e.Destination, Row: e.Row,
		EventID: opsdb.ItemEventID(e.EventID), KeyHash: orderingKeyHash(e.Entry),
		Attempts: e.Attempts, FailedAt: e.LastFailure, Class: e.Class, Error: untrusted.New(e.Message), Archived: e.archived,
	}
	if s.request.Verb.delivers() {
		i.ReplayCount, i.Edit = released.last(i).ReplayCount+1, released.storedEdit(i)
	}
	if s.request.Verb == VerbEdit {
		i.Edit = s.id
	}
	return i
}

// itemSortKey orders items oldest first, whatever the order in which they are read:
// by row ID if it is a number, and otherwise by creation time.
func itemSortKey(e store.Entry, ordinal int64) string {
	position, err := strconv.ParseInt(e.Row, 10, 64)
	if err != nil {
		position = e.CreatedAt.UnixMicro()
	}
	return fmt.Sprintf("%019d%07d", max(position, 0), ordinal)
}

// orderingKeyHash is 0 only for an unordered event. Keys can be long, and can contain
// personal data.
func orderingKeyHash(e store.Entry) int64 {
	if e.Unordered || e.Key == "" {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(e.Key))
	return int64(h.Sum64() | 1<<62)
}
