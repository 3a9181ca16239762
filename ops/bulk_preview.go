package ops

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// draftLifetime is when the items of a preview that crashed can be trimmed.
const draftLifetime = 24 * time.Hour

// Preview freezes the events that a request selects, and returns a token for
// StartOperation. It changes no event. Its memory does not grow with the selection,
// except for a hash of each archived event.
func (o *Operations) Preview(ctx context.Context, actor Actor, r PreviewRequest) (p Preview, err error) {
	if err := cmp.Or(checkRequester(actor), r.normalize()); err != nil {
		return Preview{}, err
	}
	if r.Verb == VerbReroute && o.cfg.Tasks {
		return Preview{}, errorf(ErrInvalid, "tasks have no target and cannot be rerouted; redrive them instead")
	}
	f, err := r.filter()
	if err != nil {
		return Preview{}, err
	}
	if err := o.cfg.optional.checkDiscard(r.AsPublished); err != nil && r.Verb == VerbDiscard {
		return Preview{}, err
	}
	policy, err := o.adoptPolicy(ctx, actor)
	if err != nil {
		return Preview{}, err
	}
	o.trimOperations(ctx) // in case no Runner does

	s := newSelector(o, newOperationID(), r, f, policy)
	s.actor = actor.Name
	if s.validation, err = o.newPreviewValidation(r); err != nil {
		return Preview{}, err
	}
	draft := opsdb.Operation{ID: s.id, Source: o.cfg.Table, Verb: string(r.Verb), State: string(operationDraft)}
	if err := o.db.Operations.Create(ctx, draft, r.Payload, draftLifetime); err != nil {
		return Preview{}, wrap("store the preview", err)
	}
	if p, err = s.preview(ctx); err == nil && p.Events > 0 {
		if err = o.CheckApproval(ctx, actor, &p); err == nil {
			err = o.issueToken(ctx, actor, s.id, &p, policy.TokenTTL)
		}
	}
	p.Ineligible = visibleReasons(ctx, p.Ineligible)
	if p.Token == "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(finishTimeout))
		defer cancel()
		_ = o.db.Retention.TrimOperation(ctx, s.id) // otherwise it is trimmed after draftLifetime
	}
	return p, s.explainTimeout(ctx, err)
}

func newOperationID() string { return "op-" + strings.ToLower(rand.Text()[:16]) }

func (o *Operations) issueToken(ctx context.Context, actor Actor, id string, p *Preview, ttl time.Duration) error {
	op, err := o.update(ctx, id, transition{}, func(op *storedOperation) error {
		op.State, op.TrimAt = string(OperationPreviewed), op.Now.Add(ttl)
		op.Selection, op.Rate, op.PreviewedBy = p.Selection, p.Rate, actor.Name
		op.Where = concealFilter(op.Where, errtext.Reference)
		return nil
	})
	if err != nil {
		return wrap("store the preview", err)
	}
	if p.Conflicts, err = o.conflicts(ctx, op); err == nil {
		p.Token, p.ExpiresAt = id, op.TrimAt
	}
	return err
}

// normalize accepts ordinary variants of the input, and rejects contradictions.
func (r *PreviewRequest) normalize() (err error) {
	if r.Verb, err = ParseVerb(string(r.Verb)); err != nil {
		return err
	}
	r.Destination, r.Target = strings.TrimSpace(r.Destination), strings.TrimSpace(r.Target)
	r.FromArchive = r.FromArchive || len(r.Archives) > 0
	listed := len(r.IDs)
	r.IDs = slices.DeleteFunc(convertAll(r.IDs, trimInput), func(id string) bool { return id == "" })
	if text := bytes.TrimPrefix(r.Payload, []byte("\ufeff")); json.Valid(text) {
		r.Payload = text
	}
	switch {
	case listed > MaxOperationIDs || listed > 0 && len(r.IDs) == 0:
		return errorf(ErrInvalid, "the list has %d IDs; expected 1 to %d", len(r.IDs), MaxOperationIDs)
	case len(r.Archives) > MaxOperationIDs:
		return errorf(ErrInvalid, "the list has more than %d archives", MaxOperationIDs)
	case r.FromArchive && r.Verb != VerbReplay:
		return errorf(ErrInvalid, "only replay can read an archive")
	case (r.Verb == VerbEdit) != (len(r.Payload) > 0):
		return errorf(ErrInvalid, "edit requires a payload, and no other verb accepts one")
	case len(r.Payload) > MaxEditedPayload:
		return errorf(ErrInvalid, "the payload has %d bytes; the maximum is %d", len(r.Payload), MaxEditedPayload)
	case (r.Verb == VerbReroute) != (r.Target != ""):
		return errorf(ErrInvalid, "reroute requires a target, and no other verb accepts one")
	case len(r.Target) > opsdb.MaxName || !utf8.ValidString(r.Target) || strings.ContainsFunc(r.Target, unicode.IsControl):
		return errorf(ErrInvalid, "the target must be at most %d bytes of text without control characters", opsdb.MaxName)
	}
	return checkRate(r.Rate)
}

// filter returns the complete filter. Events that are named by ID or state are not
// filtered by the verb's states, so that the preview reports why they are ineligible.
func (r *PreviewRequest) filter() (filter.Filter, error) {
	f, err := parseFilter(r.Where)
	if err != nil {
		return f, err
	}
	everything := f.Empty() || r.Verb == VerbReplay && f.Only("state", "destination")
	if everything && !r.All && len(r.IDs) == 0 && len(r.Archives) == 0 {
		return f, outrider.WithHint(errorf(ErrInvalid, "this selects every event that %s accepts", r.Verb),
			"narrow the selection (--where), or confirm it (--all)")
	}
	if r.Destination != "" {
		if f, err = parseFilter(f.String() + " " + FilterTerm("destination", r.Destination)); err != nil {
			return f, err
		}
	}
	if ids, _ := f.IDs(); len(ids) == 0 && len(r.IDs) == 0 && !f.Has("state") {
		f = f.WithStates(r.Verb.states()...)
	}
	return f, nil
}

// preview stores the items and describes them.
func (s *selector) preview(ctx context.Context) (p Preview, err error) {
	r, read := s.request, s.readTable
	if r.FromArchive {
		read = s.readArchives
	}
	reading := ctx
	if !s.filter.Has("error", "cause") { // only the samples show errors
		reading = withoutMask(ctx)
	}
	if s.blocked, err = s.ops.readBlockedKeys(ctx, r.Verb); err != nil {
		return p, err
	}
	if s.blocked == nil {
		s.blocked = r.blocked
	}
	if err := read(reading); err != nil {
		return p, err
	}
	if err := s.flush(reading); err != nil {
		return p, err
	}
	if err := s.describeCoverage(reading); err != nil {
		return p, err
	}
	p = Preview{Verb: r.Verb, Selection: s.summary.result(), Unmatched: s.unmatched, Rate: cmp.Or(r.Rate, s.policy.Rate)}
	p.Where, p.Target, p.FromArchive, p.Archives = s.filter.String(), r.Target, r.FromArchive, r.Archives
	p.ByID = s.ops.cfg.Tasks && s.byID()
	if p.Events == 0 {
		return p, nil
	}
	if r.Verb == VerbReplay {
		s.inbox.describe(&p.Selection, s.ops.cfg.Tasks)
	}
	if check := s.ops.cfg.MissingInsertPrivilege; check != nil && r.FromArchive {
		if p.MissingPrivilege, err = check(ctx); err != nil {
			return p, wrap("check the privileges for a replay", err)
		}
	}
	if s.running { // a request for no rows reports whether the table can store one
		probe := store.ApplyParams{Action: store.RequestCancel, Destination: p.ByDestination[0].Name}
		if _, err := s.ops.cfg.store.Apply(ctx, probe, nil); err != nil {
			return p, unsupportedAsConflict(err)
		}
	}
	if p.Queued, p.Running = s.queued, s.running; p.Queued {
		p.Effect = r.Verb.queuedEffect(s.ops.cfg.Tasks, p.Running)
	}
	if p.Unstarted, err = s.ops.unstarted(ctx, r.Verb.delivers() && !r.FromArchive); err != nil {
		return p, err
	} else if p.Unstarted {
		p.Effect = "No relay or worker has started yet, so the rows only become pending, without a canary. The first one to start processes them."
	}
	if r.Verb == VerbDiscard {
		p.Writes = s.ops.cfg.optional.discardWrites()
	}
	if r.Verb == VerbEdit {
		sum := sha256.Sum256(r.Payload)
		p.PayloadSHA256 = hex.EncodeToString(sum[:])
	}
	if p.Keys, err = s.ops.db.Items.CountKeys(ctx, s.id); err != nil {
		return p, wrap("count keys", err)
	}
	if p.Keys > 0 && !s.ops.cfg.Tasks && (r.Verb == VerbReplay || r.Verb == VerbRestore) {
		p.Order = "These events can arrive after newer events of their keys."
	}
	if err := s.order.describe(ctx, s.ops.queries, &p.Selection); err != nil {
		return p, err
	}
	if p.EstimatedSeconds, err = s.estimateSeconds(ctx, p); err != nil {
		return p, err
	}
	p.Samples, err = s.samples(ctx)
	return p, err
}

// unstarted reports whether no relay or worker has ever served the table. It returns false without a query unless that matters.
func (o *Operations) unstarted(ctx context.Context, matters bool) (bool, error) {
	if !matters || !o.cfg.mapped() {
		return false, nil
	}
	status, err := o.cfg.store.InspectLeases(ctx)
	return err == nil && o.cfg.unstarted(status), err
}

// estimateSeconds accounts for the rate and for the key with the most events. These are
// released one at a time, and each waits for the relay's next poll.
func (s *selector) estimateSeconds(ctx context.Context, p Preview) (float64, error) {
	const defaultDuePoll = 500 * time.Millisecond
	seconds := float64(p.ByDestination[0].Events) / p.Rate
	if !p.Verb.delivers() || p.Unstarted || p.Keys == 0 || p.Keys == p.Events {
		return seconds, nil
	}
	most, err := s.ops.db.Items.MaxPerKey(ctx, s.id)
	return max(seconds, float64(most-1)*defaultDuePoll.Seconds()), wrap("count events per key", err)
}

func (s *selector) samples(ctx context.Context) ([]PreviewSample, error) {
	var samples []PreviewSample
	for _, e := range s.summary.first {
		e.Message = visibleError(ctx, e.Message)
		if !s.request.FromArchive {
			page, err := s.ops.queries.scan(ctx, store.ScanParams{Destination: e.Destination, Rows: []string{e.Row}, Content: store.WithPayload})
			if err != nil {
				return nil, wrap("read a sample", err)
			}
			if len(page.Events) > 0 {
				e.Record, e.Message = page.Events[0].Record, page.Events[0].Message
			}
		}
		sample := PreviewSample{Row: e.Row, EventID: e.EventID, Destination: e.Destination, Type: e.Type,
			Key: e.Key, CreatedAt: e.CreatedAt, Error: e.Message, Payload: payloadOutline(e.Record), OriginRow: originRow(e.Record)}
		if e.Task != nil {
			sample.UniqueKey = e.Task.UniqueKey
		}
		samples = append(samples, sample)
	}
	return samples, nil
}

// payloadOutline shows the field names of a JSON object, and the size of any other payload.
func payloadOutline(r *outrider.Record) string {
	if r == nil {
		return ""
	}
	if p := (Mask{Fields: []string{"*"}}).Preview(r.Payload, 200); strings.HasPrefix(p.Text, "{") {
		return p.Text
	}
	return fmt.Sprintf("(%d bytes)", len(r.Payload))
}
