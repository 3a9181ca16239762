// Package operate has the commands that change delivery, such as retry, redrive and pause, and those that read their audit log.
package operate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// target says which event an operator means.
type target struct {
	ID          string `arg:"" optional:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Key         string `placeholder:"KEY" help:"Select the FAILED event that blocks this key, or the FAILED task that has it, instead of an ID. Use --key=KEY if the key starts with a hyphen."`
	Destination string `placeholder:"NAME" help:"Apply to this destination only. Default: every destination where the event is FAILED, waiting or scheduled."`
	command.AuditReason
}

func (t *target) Scope() selection.Scope { return selection.Scope{Event: t.ID} }

func (t *target) request() (ops.ChangeRequest, error) {
	switch {
	case t.ID == "" && t.Key == "":
		return ops.ChangeRequest{}, command.Usagef("no event specified: give an ID, --key KEY, or --all for all FAILED events")
	case t.ID != "" && t.Key != "":
		return ops.ChangeRequest{}, command.Usagef("ID %s and --key %s cannot be used together", t.ID, output.Quote(t.Key))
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

// Retry is the command retry.
type Retry struct {
	selection.Flags
	target
	wide
	Waiting  bool   `help:"Make all events that wait for their next attempt due now, filtered by --destination and --class."`
	Schedule string `placeholder:"NAME" help:"Enqueue a task of this recurring task now, unless its last task is unfinished."`
}

func (*Retry) Help() string {
	return "After you fix the cause of many failures, use --all to count the FAILED events, then add --yes to retry them. " +
		"Events are updated in batches of 500, one transaction per batch. " +
		"If the command is interrupted, run it again to process the remaining events. " +
		"For events that are not FAILED yet, use --waiting."
}

func (c *Retry) Run(t *selection.Table) (*output.Result, error) {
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
	retry := func(svc selection.Service, ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
		superseded := r.ID != "" && t.Noun() == "task" && isSuperseded(ctx, svc, r.ID)
		result, err := svc.Retry(ctx, by, r)
		if superseded && result.Changed > 0 {
			t.Say("note: a newer task has taken its unique key, so this run can repeat that task's work")
		}
		return result, err
	}
	return operate(t, &c.target, selection.OpenTimeout, retry, dueNow)
}

// isSuperseded ignores an error, which the change itself then reports.
func isSuperseded(ctx context.Context, svc selection.Service, id string) bool {
	tasks, _ := svc.Lookup(ctx, id)
	return slices.ContainsFunc(tasks, func(d ops.EventDetail) bool {
		return len(d.Destinations) > 0 && d.Destinations[0].Task != nil && d.Destinations[0].Task.Superseded
	})
}

// asPublishedFlag is shared by the commands that discard.
type asPublishedFlag struct {
	AsPublished bool `help:"Write the published status to an adopted table whose mapping has no status.discarded. The application then counts the rows as delivered."`
}

// Skip is the command skip.
type Skip struct {
	selection.Flags
	target
	wide
	asPublishedFlag
	Batch string        `placeholder:"NAME" help:"Let this batch of tasks continue without its failed and canceled members, instead of an ID."`
	Wait  time.Duration `default:"2m" placeholder:"DURATION" help:"How long to wait for the current attempt of a PUBLISHING event to end (default 2m)."`
}

func (*Skip) Help() string {
	return "A discarded event is not sent again unless you restore and redrive it. " +
		"An ID can also name a scheduled event, or any unfinished task. " +
		"A running task is asked to stop, and is canceled when its handler has ended, unless the handler succeeds. " +
		"--all requires --class or --destination, and selects only FAILED events, not those waiting for a retry. " +
		"Without --yes, --all only counts the events."
}

func (c *Skip) Run(t *selection.Table) (*output.Result, error) {
	if err := c.check(&c.target); err != nil {
		return nil, err
	}
	if c.Batch != "" {
		return c.skipBatch(t)
	}
	if c.All && c.Class == "" && c.Destination == "" {
		return nil, command.Usagef("skip --all requires --class or --destination")
	}
	if c.All {
		return (&bulk{wide: &c.wide, target: &c.target, table: t, deed: skipAll, asPublished: c.AsPublished}).run()
	}
	skip := func(svc selection.Service, ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
		r.AsPublished = c.AsPublished
		return c.skip(ctx, t, svc, by, r)
	}
	return operate(t, &c.target, selection.OpenTimeout+max(0, c.Wait), skip, discarded)
}

// dueNow describes the outcome of retry.
func dueNow(ctx context.Context, svc selection.Service, _ *target) string {
	return "due now; " + sender(ctx, svc, "it")
}

// sender reports which process will send the due events, which pronoun refers to.
// It ignores an error, because the change has already committed.
func sender(ctx context.Context, svc selection.Service, pronoun string) string {
	switch s, err := selection.ReadBacklog(ctx, svc); {
	case err == nil && s.Tasks:
		return "the next available worker will run " + pronoun + " once its limits allow"
	case err == nil && alive(s) == 0:
		return "no relay is running, start one to send " + pronoun
	}
	return "a relay will send " + pronoun
}

// discarded describes the outcome of skip. An unordered event blocks no key.
func discarded(ctx context.Context, svc selection.Service, t *target) string {
	if t.Key != "" {
		if s, err := selection.ReadBacklog(ctx, svc); err == nil && s.Tasks {
			return "canceled"
		}
	} else {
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
func operate(t *selection.Table, which *target, timeout time.Duration, change selection.ChangeMethod, outcome func(context.Context, selection.Service, *target) string) (*output.Result, error) {
	request, err := which.request()
	if err != nil {
		return nil, err
	}
	return command.WithExitCode(selection.WithService(t, selection.CanOperate, func(svc selection.Service) (*output.Result, error) {
		ctx, cancel := context.WithTimeout(t.Ctx, timeout)
		defer cancel()
		r, err := change(svc, ctx, t.Actor(), request)
		(&changeNotices{reason: which.Reason}).print(t, r)
		if err != nil {
			return nil, err
		}
		if r.CancelRequested > 0 {
			return t.Result(operated{r.Changed, r.CancelRequested}, func(w io.Writer) {
				fmt.Fprintf(w, "%s: cancel requested; it is canceled when its handler has ended, unless its worker receives a success\n", t.Count(r.CancelRequested))
			}, t.RowCommand("show", which.ID)), nil
		}
		if r.Changed == 0 && which.Key != "" {
			t.NoteFailedTasks()
		}
		if r.Changed == 0 {
			return nil, notOperated(ctx, svc, t, which)
		}
		if which.ID != "" {
			t.NoteCopies()
		}
		return t.Result(operated{Changed: r.Changed}, func(w io.Writer) {
			fmt.Fprintf(w, "%s: %s\n", t.Count(r.Changed), outcome(ctx, svc, which))
		}, "outrider status"+t.Args()), nil
	}))
}

// changeNotices prints the notices in the results of one retry or skip command, once each.
type changeNotices struct {
	reason                      string
	printedAudit, printedWrites bool
}

func (n *changeNotices) print(t *selection.Table, r ops.ChangeResult) {
	if r.Changed+r.CancelRequested > 0 && !r.Audited && n.reason != "" && !n.printedAudit {
		n.printedAudit = true
		t.Say("warning: the reason was not recorded; to create the audit log, run: %s", output.Runnable("outrider migrate up --set ops", t.HintFlags))
	}
	if r.Note != "" {
		t.Say("note: %s", r.Note)
	}
	if r.Writes != "" && !n.printedWrites {
		n.printedWrites = true
		t.Say("note: %s", r.Writes)
	}
}

// alive is how many relays live.
func alive(s ops.SourceStatus) int {
	n := 0
	for _, r := range s.Relays {
		if !r.Gone {
			n++
		}
	}
	return n
}
