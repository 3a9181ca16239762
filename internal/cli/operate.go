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

func (t *target) Scope() scope { return scope{event: t.ID} }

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

func (c *retryCmd) Run(t *selectedTable) (*result, error) {
	if c.Schedule != "" {
		return c.startSchedule(t)
	}
	if c.Waiting {
		return c.retryWaiting(t)
	}
	if err := c.check(&c.target); err != nil {
		return nil, err
	}
	if c.All {
		return (&bulk{wide: &c.wide, target: &c.target, table: t, deed: retryAll}).run()
	}
	return operate(t, &c.target, openTimeout, service.Retry, dueNow)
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

func (c *skipCmd) Run(t *selectedTable) (*result, error) {
	if err := c.check(&c.target); err != nil {
		return nil, err
	}
	if c.All && c.Class == "" && c.Destination == "" {
		return nil, usagef("skip --all requires --class or --destination")
	}
	if c.All {
		return (&bulk{wide: &c.wide, target: &c.target, table: t, deed: skipAll}).run()
	}
	skip := func(svc service, ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
		return c.skip(ctx, t, svc, by, r)
	}
	return operate(t, &c.target, openTimeout+max(0, c.Wait), skip, discarded)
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
func operate(t *selectedTable, which *target, timeout time.Duration, change changeMethod, outcome func(context.Context, service, *target) string) (*result, error) {
	request, err := which.request()
	if err != nil {
		return nil, err
	}
	return withExitCode(withService(t, canOperate, func(svc service) (*result, error) {
		ctx, cancel := context.WithTimeout(t.ctx, timeout)
		defer cancel()
		r, err := change(svc, ctx, t.actor(), request)
		(&changeNotices{reason: which.Reason}).print(t, r)
		if err != nil {
			return nil, err
		}
		if r.CancelRequested > 0 {
			return t.result(operated{r.Changed, r.CancelRequested}, func(w io.Writer) {
				fmt.Fprintf(w, "%s: cancel requested; it is canceled when its handler has ended, unless the handler succeeds\n", t.count(r.CancelRequested))
			}, t.rowCommand("show", which.ID)), nil
		}
		if r.Changed == 0 {
			return nil, notOperated(ctx, svc, t, which)
		}
		return t.result(operated{Changed: r.Changed}, func(w io.Writer) {
			fmt.Fprintf(w, "%s: %s\n", t.count(r.Changed), outcome(ctx, svc, which))
		}, "outrider status"+t.args()), nil
	}))
}

// notOperated says why nothing was to be done: what the event's state is, or
// that there is no such event, key or destination.
func notOperated(ctx context.Context, svc service, t *selectedTable, which *target) error {
	if err := checkDestination(ctx, svc, which.Destination); err != nil {
		return err
	}
	if which.Key != "" {
		return outrider.WithHint(fmt.Errorf("no FAILED %s blocks key %q", t.noun(), which.Key), "outrider list"+option("key", which.Key)+t.args())
	}
	events, err := svc.Lookup(ctx, which.ID)
	if err != nil {
		return err
	}
	if len(events) == 0 {
		return noEvent(which.ID, t)
	}
	var states []string
	var first ops.Event // the entry that most needs an operator
	hint := "start a " + t.processor() + " first, then check: outrider status" + t.args()
	for _, d := range events {
		for _, e := range d.Destinations {
			if which.Destination != "" && which.Destination != e.Destination {
				continue
			}
			states = append(states, e.Destination+": "+standing(e))
			if len(states) == 1 || over(e) < over(first) {
				first, hint = e, instead(e, t)
			}
		}
	}
	if states == nil {
		states = []string{"no destinations are registered yet"}
	}
	problem := t.choose("is neither FAILED nor waiting for its next attempt", "was not changed")
	return outrider.WithHint(fmt.Errorf("%s %s %s (%s)", t.noun(), which.ID, problem, strings.Join(states, "; ")), hint)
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
func instead(e ops.Event, t *selectedTable) string {
	switch {
	case stateOf(e) == store.Excluded && e.Reason == store.ReasonNotMatched:
		return "the destination's match setting filtered the event out; to send it, correct match, reload the relays and run: " + previewOf("replay", e, t)
	case stateOf(e) == store.Excluded:
		return "the event was written before the destination started; to send it: " + previewOf("replay", e, t)
	case stateOf(e) == store.Published && e.Delivery == store.DeliveryNotRecorded:
		return "the event is finished, but whether it was sent is not recorded; to send it: " + previewOf("replay", e, t)
	case stateOf(e) == store.Published:
		return t.choose("the event is already published; to send it again: "+previewOf("replay", e, t),
			"the task is already complete; to run it again, add it as a new task")
	case stateOf(e) == store.Discarded:
		return "the " + t.noun() + " was already skipped; to make it FAILED again: " + previewOf("restore", e, t)
	case stateOf(e) == store.InHand:
		return "a " + t.processor() + " has claimed it; repeat the command when the attempt has ended, or start a " + t.processor() + " if none is running: outrider status" + t.args()
	case stateOf(e) == store.Scheduled:
		return t.choose("the event will be sent at its scheduled time; an earlier release of the server cannot retry or skip it before then",
			"the task will run at its scheduled time, which this table cannot change")
	case e.Reason == store.ReasonUnmappedStatus:
		return "a row with this status is never processed; to process it, add the value to status.pending in the mapping; " +
			"to leave it and unblock its key, add the value to ignore_status; or change the status of this row in the table"
	case e.Reason == store.ReasonNeedsRebase:
		return "the stored positions are invalid; review the repair: outrider rebase --dry-run" + t.args()
	case e.Reason == store.ReasonWhere:
		return "the row is not processed or changed while it does not meet the condition in the mapping's where"
	case e.Reason == store.ReasonExpired:
		return "the row has expired; to process it, set a later deadline in the column that the mapping's expires_at names"
	case stateOf(e) == store.Unchanged:
		return "the row is not processed while a column in the mapping's except list is set; to process it, clear that column"
	case blockedBy(e) != "":
		return "retry or skip the event that blocks it: outrider show " + quote(blockedBy(e)) + t.args()
	default:
		return t.choose("the event is queued for delivery; check that a relay is running: outrider status",
			"the task is queued; check that a worker is running: outrider status") + t.args()
	}
}

// previewOf returns the command that previews an operation on one entry.
func previewOf(command string, e ops.Event, t *selectedTable) string {
	return "outrider " + command + optionIfSet("where", ops.FilterTerm("id", e.Row)) + t.choose(option("destination", e.Destination), "") + " --dry-run" + t.args()
}

type retireCmd struct {
	selection
	Destination string `arg:"" help:"Destination name, as shown by status."`
	DryRun      bool   `help:"Report the events that would be abandoned, without changing anything."`
	Yes         bool   `help:"Retire the destination even if it has undelivered or FAILED events."`
	auditReason
}

func (*retireCmd) Scope() scope { return scope{} }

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

func (c *retireCmd) Run(t *selectedTable) (*result, error) {
	return withAuditedStore(t, canRetire, func(r store.Retirer, svc *ops.Service) (*result, error) {
		report, err := r.Retire(t.ctx, c.Destination, true)
		if err != nil {
			return nil, c.explain(t, svc, err)
		}
		if given := c.given(report); given != "" && !c.Yes && !c.DryRun {
			return nil, outrider.WithHint(fmt.Errorf("retiring destination %s would abandon its %s", c.Destination, given),
				"outrider retire "+quote(c.Destination)+t.args()+" --yes, or list them first: outrider list --destination "+quote(c.Destination)+t.args())
		}
		if !c.DryRun {
			record := ops.AuditRecord{Action: "retire", Reason: c.Reason, Destination: c.Destination, Count: report.Pending.N + report.Failed.N}
			err := svc.Audited(t.ctx, t.actor(), record, func() (err error) {
				report, err = r.Retire(t.ctx, c.Destination, false)
				return err
			})
			if err != nil {
				return nil, c.explain(t, svc, err)
			}
		}
		view := retireView{c.Destination, report, !c.DryRun, c.DryRun}
		return t.result(view, func(w io.Writer) { c.write(w, report) }, c.next(t, report)), nil
	})
}

// explain names the destinations that there are.
func (c *retireCmd) explain(t *selectedTable, svc service, err error) error {
	if errors.Is(err, store.ErrUnknownDestination) {
		ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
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

func (c *retireCmd) next(t *selectedTable, r store.RetireReport) string {
	switch {
	case c.DryRun && c.given(r) != "":
		return "outrider retire " + quote(c.Destination) + t.args() + " --yes"
	case c.DryRun:
		return "outrider retire " + quote(c.Destination) + t.args()
	default:
		return "outrider status" + t.args()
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

func (c *rebaseCmd) Run(t *selectedTable) (*result, error) {
	return withAuditedStore(t, canRebase, func(r store.Rebaser, svc *ops.Service) (*result, error) {
		needed, err := c.needed(t, svc)
		if err != nil {
			return nil, err
		}
		if !needed && !c.DryRun && !c.Force {
			return nil, outrider.WithHint(errors.New("no rebase is needed: the stored positions are valid for this cluster"),
				"outrider status"+t.args()+" shows the current state; to rebase anyway, stop all relays and run: outrider rebase --force"+t.args())
		}
		loss := captureLoss(t, !c.DryRun)
		report, err := c.rebase(t, r, svc.AuditLog)
		if err != nil {
			return nil, err
		}
		view := rebaseView{report.From, report.To, report.Pending, report.Changed, c.DryRun, needed, loss}
		return t.result(view, func(w io.Writer) { writeRebase(w, view, c.Force) }, c.next(t, view)), nil
	})
}

func (c *rebaseCmd) rebase(t *selectedTable, r store.Rebaser, log *ops.AuditLog) (report store.RebaseReport, err error) {
	if c.DryRun {
		return r.Rebase(t.ctx, true)
	}
	err = log.Audited(t.ctx, t.actor(), ops.AuditRecord{Action: "rebase", Reason: c.Reason}, func() (err error) {
		report, err = r.Rebase(t.ctx, false)
		return err
	})
	return report, err
}

// needed asks whether relays would refuse to start: also in its own cluster, if
// that was set back.
func (c *rebaseCmd) needed(t *selectedTable, svc service) (bool, error) {
	ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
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

func (c *rebaseCmd) next(t *selectedTable, v rebaseView) string {
	if v.DryRun && v.Needed {
		return "outrider rebase" + t.args()
	}
	if v.DryRun && c.Force {
		return "outrider rebase --force" + t.args()
	}
	if v.CaptureLoss != "" {
		return t.resyncCommand()
	}
	return "outrider status" + t.args()
}
