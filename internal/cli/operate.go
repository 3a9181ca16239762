package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// target says which event an operator means.
type target struct {
	ID          string `arg:"" optional:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Key         string `placeholder:"KEY" help:"Select the FAILED event that blocks this key, instead of an ID. Use --key=KEY if the key starts with a hyphen."`
	Destination string `placeholder:"NAME" help:"Apply to this destination only. Default: every destination where the event is FAILED, waiting or scheduled."`
	auditReason
}

func (t *target) request() (ops.ChangeRequest, error) {
	switch {
	case t.ID == "" && t.Key == "":
		return ops.ChangeRequest{}, usagef("no event specified: give an ID, --key KEY, or --all for all FAILED events")
	case t.ID != "" && t.Key != "":
		return ops.ChangeRequest{}, usagef("ID %s and --key %s cannot be used together", t.ID, quote(t.Key))
	}
	return ops.ChangeRequest{Destination: t.Destination, ID: t.ID, Key: t.Key, Reason: t.Reason}, nil
}

func (t *target) String() string {
	if t.Key != "" {
		return fmt.Sprintf("with key %q", t.Key)
	}
	return t.ID
}

type operated struct {
	Changed int `json:"changed"`
	// CancelRequested counts the running tasks that were asked to stop.
	CancelRequested int `json:"cancel_requested,omitempty"`
}

type retryCmd struct {
	selection
	target
	wide
	Waiting  bool   `help:"Make all events that wait for their next attempt due now, filtered by --destination and --class."`
	Schedule string `placeholder:"NAME" help:"Enqueue a task of this recurring task now, unless its last task is unfinished."`
}

func (*retryCmd) Help() string {
	return "After you fix the cause of many failures, use --all to count the FAILED events, then add --yes to retry them. " +
		"Events are updated in batches of 500, one transaction per batch. " +
		"If the command is interrupted, run it again to process the remaining events. " +
		"For events that are not FAILED yet, use --waiting."
}

func (c *retryCmd) Run(a *app) error {
	if c.Schedule != "" {
		return c.startSchedule(a)
	}
	if c.Waiting {
		return c.retryWaiting(a)
	}
	if err := c.check(&c.target); err != nil {
		return err
	}
	if c.All {
		return (&bulk{wide: &c.wide, target: &c.target, selection: &c.selection, deed: retryAll}).run(a)
	}
	return operate(a, &c.selection, &c.target, openTimeout, service.Retry, dueNow)
}

type skipCmd struct {
	selection
	target
	wide
	Wait time.Duration `default:"2m" placeholder:"DURATION" help:"How long to wait for the current attempt of a PUBLISHING event to end (default 2m)."`
}

func (*skipCmd) Help() string {
	return "A discarded event is not sent again unless you restore and redrive it. " +
		"An ID can also name a scheduled event, or any unfinished task. " +
		"A running task is asked to stop, and is canceled when its handler has ended, unless the handler succeeds. " +
		"--all requires --class or --destination, and selects only FAILED events, not those waiting for a retry. " +
		"Without --yes, --all only counts the events."
}

func (c *skipCmd) Run(a *app) error {
	if err := c.check(&c.target); err != nil {
		return err
	}
	if c.All && c.Class == "" && c.Destination == "" {
		return usagef("skip --all requires --class or --destination")
	}
	if c.All {
		return (&bulk{wide: &c.wide, target: &c.target, selection: &c.selection, deed: skipAll}).run(a)
	}
	skip := func(svc service, ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
		return c.skip(ctx, a, svc, by, r)
	}
	return operate(a, &c.selection, &c.target, openTimeout+max(0, c.Wait), skip, discarded)
}

// dueNow describes the outcome of retry.
func dueNow(ctx context.Context, svc service, _ *target) string {
	return "due now; " + sender(ctx, svc, "it")
}

// sender reports which process will send the due events, which pronoun refers to.
// It ignores an error, because the change has already committed.
func sender(ctx context.Context, svc service, pronoun string) string {
	switch s, err := readBacklog(ctx, svc); {
	case err == nil && s.Tasks:
		return "the next available worker will run " + pronoun
	case err == nil && alive(s) == 0:
		return "no relay is running, start one to send " + pronoun
	}
	return "a relay will send " + pronoun
}

// discarded describes the outcome of skip. An unordered event blocks no key.
func discarded(ctx context.Context, svc service, t *target) string {
	if t.Key == "" {
		events, err := svc.Lookup(ctx, t.ID)
		if err == nil && !slices.ContainsFunc(events, func(e ops.EventDetail) bool { return !e.Unordered }) {
			if len(events) > 0 && len(events[0].Destinations) > 0 && events[0].Destinations[0].Task != nil {
				return "canceled"
			}
			return "discarded"
		}
	}
	return "discarded; the key is unblocked"
}

// operate applies change to one target and prints the outcome.
func operate(a *app, s *selection, t *target, timeout time.Duration, change changeMethod, outcome func(context.Context, service, *target) string) error {
	request, err := t.request()
	if err != nil {
		return err
	}
	return exitFor(withService(a, s, canOperate, func(svc service) error {
		ctx, cancel := context.WithTimeout(a.ctx, timeout)
		defer cancel()
		r, err := change(svc, ctx, a.actor(), request)
		(&changeNotices{reason: t.Reason}).print(a, r)
		if err != nil {
			return err
		}
		if r.CancelRequested > 0 {
			return a.print(operated{r.Changed, r.CancelRequested}, func(w io.Writer) {
				fmt.Fprintf(w, "%s: cancel requested; it is canceled when its handler has ended, unless the handler succeeds\n", s.count(r.CancelRequested))
			}, s.rowCommand("show", t.ID))
		}
		if r.Changed == 0 {
			return notOperated(ctx, svc, s, t)
		}
		return a.print(operated{Changed: r.Changed}, func(w io.Writer) {
			fmt.Fprintf(w, "%s: %s\n", s.count(r.Changed), outcome(ctx, svc, t))
		}, "outrider status"+s.flags())
	}))
}

// notOperated says why nothing was to be done: what the event's state is, or
// that there is no such event, key or destination.
func notOperated(ctx context.Context, svc service, s *selection, t *target) error {
	if err := checkDestination(ctx, svc, t.Destination); err != nil {
		return err
	}
	if t.Key != "" {
		return outrider.WithHint(fmt.Errorf("no FAILED %s blocks key %q", s.noun(), t.Key), "outrider list"+option("key", t.Key)+s.flags())
	}
	events, err := svc.Lookup(ctx, t.ID)
	if err != nil {
		return err
	}
	if len(events) == 0 {
		return noEvent(t.ID, s)
	}
	var states []string
	var first ops.Event // the entry that most needs an operator
	hint := "start a " + s.processor() + " first, then check: outrider status" + s.flags()
	for _, d := range events {
		for _, e := range d.Destinations {
			if t.Destination != "" && t.Destination != e.Destination {
				continue
			}
			states = append(states, e.Destination+": "+standing(e))
			if len(states) == 1 || over(e) < over(first) {
				first, hint = e, instead(e, s)
			}
		}
	}
	if states == nil {
		states = []string{"no destinations are registered yet"}
	}
	problem := s.choose("is neither FAILED nor waiting for its next attempt", "was not changed")
	return outrider.WithHint(fmt.Errorf("%s %s %s (%s)", s.noun(), t.ID, problem, strings.Join(states, "; ")), hint)
}

// over orders how an event stands with its destinations: what is still to be
// sent to one of them counts before what is over with another.
func over(e ops.Event) int {
	switch {
	case stateOf(e) == store.Excluded:
		return 4
	case stateOf(e) == store.Published:
		return 3
	case stateOf(e) == store.Discarded:
		return 2
	case blockedBy(e) == "":
		return 1
	default:
		return 0
	}
}

// instead is what to do about an event that is neither FAILED nor waiting.
func instead(e ops.Event, s *selection) string {
	switch {
	case stateOf(e) == store.Excluded && e.Reason == notMatched:
		return "the destination's match setting filtered the event out; to send it, correct match, reload the relays and run: " + previewOf("replay", e, s)
	case stateOf(e) == store.Excluded:
		return "the event was written before the destination started; to send it: " + previewOf("replay", e, s)
	case stateOf(e) == store.Published && e.Delivery == store.DeliveryNotRecorded:
		return "the event is finished, but whether it was sent is not recorded; to send it: " + previewOf("replay", e, s)
	case stateOf(e) == store.Published:
		return s.choose("the event is already published; to send it again: "+previewOf("replay", e, s),
			"the task is already complete; to run it again, add it as a new task")
	case stateOf(e) == store.Discarded:
		return "the " + s.noun() + " was already skipped; to make it FAILED again: " + previewOf("restore", e, s)
	case stateOf(e) == store.InHand:
		return "a " + s.processor() + " has claimed it; repeat the command when the attempt has ended, or start a " + s.processor() + " if none is running: outrider status" + s.flags()
	case stateOf(e) == store.Scheduled:
		return s.choose("the event will be sent at its scheduled time; an earlier release of the server cannot retry or skip it before then",
			"the task will run at its scheduled time, which this table cannot change")
	case e.Reason == store.ReasonUnmappedStatus:
		return "a row with this status is never processed; to process it, add the value to status.pending in the mapping; " +
			"to leave it and unblock its key, add the value to ignore_status; or change the status of this row in the table"
	case e.Reason == store.ReasonNeedsRebase:
		return "the stored positions are invalid; review the repair: outrider rebase --dry-run" + s.flags()
	case e.Reason == store.ReasonWhere:
		return "the row is not processed or changed while it does not meet the condition in the mapping's where"
	case e.Reason == store.ReasonExpired:
		return "the row has expired; to process it, set a later deadline in the column that the mapping's expires_at names"
	case stateOf(e) == store.Unchanged:
		return "the row is not processed while a column in the mapping's except list is set; to process it, clear that column"
	case blockedBy(e) != "":
		return "retry or skip the event that blocks it: outrider show " + quote(blockedBy(e)) + s.flags()
	default:
		return s.choose("the event is queued for delivery; check that a relay is running: outrider status",
			"the task is queued; check that a worker is running: outrider status") + s.flags()
	}
}

// previewOf returns the command that previews an operation on one entry.
func previewOf(command string, e ops.Event, s *selection) string {
	return "outrider " + command + optionIfSet("where", ops.FilterTerm("id", e.Row)) + s.choose(option("destination", e.Destination), "") + " --dry-run" + s.flags()
}

func noEvent(id string, s *selection) error {
	return outrider.WithHint(absentError{fmt.Errorf("%s %q not found", s.noun(), id)},
		s.choose("use an event ID or a row ID; outrider list",
			"use a task ID or a row ID; outrider list")+s.flags()+" shows both")
}

// checkDestination finds out whether a destination is known; "" is.
func checkDestination(ctx context.Context, svc service, name string) error {
	if name == "" {
		return nil
	}
	s, err := readBacklog(ctx, svc)
	if err != nil {
		return err
	}
	known := make([]string, 0, len(s.Destinations))
	for _, d := range s.Destinations {
		known = append(known, d.Name)
	}
	return knownDestination(name, known)
}

func knownDestination(name string, known []string) error {
	if slices.Contains(known, name) {
		return nil
	}
	slices.Sort(known)
	hint := "registered destinations: " + strings.Join(known, ", ")
	if len(known) == 1 {
		hint = "registered destination: " + known[0]
	}
	switch near := config.Nearest(name, known); {
	case len(known) == 0:
		hint = "no destinations are registered yet; start a relay first"
	case near != "":
		hint = "did you mean " + near + "? " + hint
	}
	return outrider.WithHint(fmt.Errorf("destination %q not found in this database", name), hint)
}

type retireCmd struct {
	selection
	Destination string `arg:"" help:"Destination name, as shown by status."`
	DryRun      bool   `help:"Report the events that would be abandoned, without changing anything."`
	Yes         bool   `help:"Retire the destination even if it has undelivered or FAILED events."`
	auditReason
}

func (*retireCmd) Help() string {
	return "Deletes the destination's position, delivery state and journal, so that it no longer prevents cleanup. " +
		"The events are not deleted. " +
		"First remove the destination from every relay's configuration: the command fails while a relay serves it.\n\n" +
		"If you reuse the name, it is a new destination. " +
		"Resent events get higher sequence numbers, so consumers must detect these duplicates by event ID."
}

type retireView struct {
	Destination string `json:"destination"`
	store.RetireReport
	Retired bool `json:"retired"`
	DryRun  bool `json:"dry_run"`
}

func (c *retireCmd) Run(a *app) error {
	return withAuditedStore(a, &c.selection, canRetire, func(r store.Retirer, svc *ops.Service) error {
		report, err := r.Retire(a.ctx, c.Destination, true)
		if err != nil {
			return c.explain(a, svc, err)
		}
		if given := c.given(report); given != "" && !c.Yes && !c.DryRun {
			return outrider.WithHint(fmt.Errorf("retiring destination %s would abandon its %s", c.Destination, given),
				"outrider retire "+quote(c.Destination)+c.flags()+" --yes, or list them first: outrider list --destination "+quote(c.Destination)+c.flags())
		}
		if !c.DryRun {
			record := ops.AuditRecord{Action: "retire", Reason: c.Reason, Destination: c.Destination, Count: report.Pending.N + report.Failed.N}
			err := svc.Audited(a.ctx, a.actor(), record, func() (err error) {
				report, err = r.Retire(a.ctx, c.Destination, false)
				return err
			})
			if err != nil {
				return c.explain(a, svc, err)
			}
		}
		view := retireView{c.Destination, report, !c.DryRun, c.DryRun}
		return a.print(view, func(w io.Writer) { c.write(w, report) }, c.next(report))
	})
}

// explain names the destinations that there are.
func (c *retireCmd) explain(a *app, svc service, err error) error {
	if errors.Is(err, store.ErrUnknownDestination) {
		ctx, cancel := context.WithTimeout(a.ctx, openTimeout)
		defer cancel()
		if unknown := checkDestination(ctx, svc, c.Destination); unknown != nil {
			return unknown
		}
	}
	return err
}

// given is what is given up, "" for nothing.
func (c *retireCmd) given(r store.RetireReport) string {
	var parts []string
	if r.Pending.N > 0 {
		parts = append(parts, count(r.Pending)+" undelivered")
	}
	if r.Failed.N > 0 {
		parts = append(parts, count(r.Failed)+" FAILED")
	}
	if parts == nil {
		return ""
	}
	return "events: " + strings.Join(parts, ", ")
}

func (c *retireCmd) write(w io.Writer, r store.RetireReport) {
	given := c.given(r)
	switch {
	case c.DryRun && given != "":
		fmt.Fprintf(w, "%s would be retired, abandoning its %s\n", c.Destination, given)
	case c.DryRun:
		fmt.Fprintf(w, "%s would be retired; it has no undelivered events\n", c.Destination)
	case given != "":
		fmt.Fprintf(w, "%s was retired, abandoning its %s\n", c.Destination, given)
	default:
		fmt.Fprintf(w, "%s was retired with no undelivered events; its position and journal were deleted, so reusing the name creates a new destination\n", c.Destination)
	}
	if given != "" {
		fmt.Fprintln(w, "other destinations are not affected: these events stay in the table, and one that replaces it may have delivered them")
	}
	if c.DryRun {
		fmt.Fprintln(w, "dry run: nothing was changed")
	}
}

func (c *retireCmd) next(r store.RetireReport) string {
	switch {
	case c.DryRun && c.given(r) != "":
		return "outrider retire " + quote(c.Destination) + c.flags() + " --yes"
	case c.DryRun:
		return "outrider retire " + quote(c.Destination) + c.flags()
	default:
		return "outrider status" + c.flags()
	}
}

type rebaseCmd struct {
	selection
	DryRun bool `help:"Report the pending events, without changing anything."`
	Force  bool `help:"Rebase even if the stored positions are valid for this cluster."`
	auditReason
}

type rebaseView struct {
	From    string           `json:"from"`
	To      string           `json:"to"`
	Pending map[string]int64 `json:"pending"`
	Changed bool             `json:"changed"`
	DryRun  bool             `json:"dry_run"`
	// Needed: relays do not start without.
	Needed bool `json:"needed"`
	// CaptureLoss is why capture needs a resync.
	CaptureLoss string `json:"capture_loss,omitempty"`
}

func (c *rebaseCmd) Run(a *app) error {
	return withAuditedStore(a, &c.selection, canRebase, func(r store.Rebaser, svc *ops.Service) error {
		needed, err := c.needed(a, svc)
		if err != nil {
			return err
		}
		if !needed && !c.DryRun && !c.Force {
			return outrider.WithHint(errors.New("no rebase is needed: the stored positions are valid for this cluster"),
				"outrider status"+c.flags()+" shows the current state; to rebase anyway, stop all relays and run: outrider rebase --force"+c.flags())
		}
		loss := captureLoss(a, &c.selection, !c.DryRun)
		report, err := c.rebase(a, r, svc.AuditLog)
		if err != nil {
			return err
		}
		view := rebaseView{report.From, report.To, report.Pending, report.Changed, c.DryRun, needed, loss}
		return a.print(view, func(w io.Writer) { writeRebase(w, view, c.Force) }, c.next(view))
	})
}

func (c *rebaseCmd) rebase(a *app, r store.Rebaser, log *ops.AuditLog) (report store.RebaseReport, err error) {
	if c.DryRun {
		return r.Rebase(a.ctx, true)
	}
	err = log.Audited(a.ctx, a.actor(), ops.AuditRecord{Action: "rebase", Reason: c.Reason}, func() (err error) {
		report, err = r.Rebase(a.ctx, false)
		return err
	})
	return report, err
}

// needed asks whether relays would refuse to start: also in its own cluster, if
// that was set back.
func (c *rebaseCmd) needed(a *app, svc service) (bool, error) {
	ctx, cancel := context.WithTimeout(a.ctx, openTimeout)
	defer cancel()
	s, err := readBacklog(ctx, svc)
	if c.Force {
		err = nil // it does not depend on the answer
	}
	return s.NeedsRebase, err
}

func writeRebase(w io.Writer, v rebaseView, forced bool) {
	switch v.From {
	case "": // MySQL
		fmt.Fprintln(w, "rows with reused or missed IDs get new IDs; the counts include only those")
	case v.To:
		fmt.Fprintf(w, "the stored positions belong to this cluster (%s)\n", v.To)
	default:
		fmt.Fprintf(w, "the stored positions belong to cluster %s; this is cluster %s\n", v.From, v.To)
	}
	for _, name := range slices.Sorted(maps.Keys(v.Pending)) {
		fmt.Fprintf(w, "%s: %s to be sent\n", name, plural(int(v.Pending[name]), "event", "events"))
	}
	switch {
	case v.Changed:
		fmt.Fprintln(w, "rebase complete: relays can be started")
	case v.DryRun && !v.Needed && !forced:
		fmt.Fprintln(w, "dry run: nothing was changed, and no rebase is needed")
	case v.DryRun:
		fmt.Fprintln(w, "dry run: nothing was changed")
	default:
		fmt.Fprintln(w, "no changes were needed")
	}
	if v.CaptureLoss != "" {
		fmt.Fprintln(w, "capture needs a resync:", printable(v.CaptureLoss))
	}
}

func (c *rebaseCmd) next(v rebaseView) string {
	if v.DryRun && v.Needed {
		return "outrider rebase" + c.flags()
	}
	if v.DryRun && c.Force {
		return "outrider rebase --force" + c.flags()
	}
	if v.CaptureLoss != "" {
		return c.resyncCommand()
	}
	return "outrider status" + c.flags()
}
