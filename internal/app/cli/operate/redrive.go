package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/idfile"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

const operationHelp = "Preview with --dry-run, then start with --token and --reason. Only the previewed events are changed. " +
	"The command waits for the result; Ctrl-C pauses the operation. " +
	"Exit codes: 0 done, 1 error or failed, 2 usage, 3 partial, 4 refused by policy, 5 awaiting approval."

// Redrive is the command redrive.
type Redrive struct {
	operationFlags
	PayloadFile string `placeholder:"FILE" help:"Send this payload instead, for exactly one event; - is standard input. The original is kept."`
	Reroute     string `placeholder:"TARGET" help:"Send to this topic, subject or routing key of the same destination."`
	Validate    bool   `help:"Exclude the events that do not pass schema validation from the preview."`
}

func (c *Redrive) Scope() selection.Scope { return c.scopeOf(false) }

func (c *Redrive) Run(t *selection.Table) (_ *output.Result, err error) {
	r := ops.PreviewRequest{Verb: ops.VerbRedrive, Validate: c.Validate}
	switch {
	case c.Token != "": // start refuses the flags of a preview
	case t.Given["payload-file"] && t.Given["reroute"]:
		return nil, command.Usagef("--payload-file and --reroute cannot be used together")
	case t.Given["reroute"]:
		r.Verb, r.Target = ops.VerbReroute, c.Reroute
	case t.Given["payload-file"]:
		r.Verb = ops.VerbEdit
		if r.Payload, err = t.ReadFlagFile("payload-file", c.PayloadFile, ops.MaxEditedPayload); err != nil {
			return nil, err
		}
	}
	return c.run(t, r)
}

// Discard is the command discard.
type Discard struct {
	operationFlags
	asPublishedFlag
}

func (c *Discard) Scope() selection.Scope { return c.scopeOf(false) }

func (c *Discard) Run(t *selection.Table) (*output.Result, error) {
	return c.run(t, ops.PreviewRequest{Verb: ops.VerbDiscard, AsPublished: c.AsPublished})
}

// Restore is the command restore.
type Restore struct{ operationFlags }

func (c *Restore) Scope() selection.Scope { return c.scopeOf(true) }

func (c *Restore) Run(t *selection.Table) (*output.Result, error) {
	return c.run(t, ops.PreviewRequest{Verb: ops.VerbRestore})
}

// Replay is the command replay.
type Replay struct {
	operationFlags
	FromArchive bool     `help:"Select from the archives of retention.archive instead of the table."`
	Archive     []string `placeholder:"NAME" help:"Read only these archives. Implies --from-archive."`
	Validate    bool     `help:"Exclude the events that do not pass schema validation from the preview."`
}

func (c *Replay) Scope() selection.Scope { return c.scopeOf(true) }

func (c *Replay) Run(t *selection.Table) (*output.Result, error) {
	return c.run(t, ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: c.FromArchive, Archives: c.Archive, Validate: c.Validate})
}

// operationFlags are common to the commands that preview and start an operation.
type operationFlags struct {
	selection.Flags
	Where       []string `sep:"none" placeholder:"FILTER" help:"Select the events that match a filter, such as 'type:Order* error:timeout since:2h'."`
	Destination string   `placeholder:"NAME" help:"Select the events of this destination."`
	IDsFile     string   `name:"ids-file" placeholder:"FILE" help:"Select the event IDs or row IDs in a file, one per line or in a CSV column; - is standard input."`
	All         bool     `help:"Select every eligible event, without a filter."`
	DryRun      bool     `help:"Preview the selection and print its token."`

	Token             string    `placeholder:"TOKEN" help:"Start the operation of this preview."`
	Reason            string    `placeholder:"TEXT" help:"Reason for the audit log. Required with --token."`
	Ticket            string    `placeholder:"TEXT" help:"Incident or change reference for the audit log."`
	Rate              eventRate `placeholder:"N/s" help:"Maximum rate for each destination, such as 50/s or 600/m. Default: operations.rate."`
	Canary            int       `placeholder:"N" help:"Check the outcome of the first N events before releasing others; 0 disables this. Default: operations.canary."`
	MaxFailurePercent int       `placeholder:"N" help:"Pause when a larger percentage fails; 100 disables this. Default: operations.max_failure_percent."`
	detachFlag
}

func (*operationFlags) Help() string { return operationHelp }

func (c *operationFlags) run(t *selection.Table, r ops.PreviewRequest) (*output.Result, error) {
	switch {
	case c.Canary < 0:
		return nil, command.Usagef("--canary is %d; expected at least 0", c.Canary)
	case t.Given["max-failure-percent"] && (c.MaxFailurePercent < 1 || c.MaxFailurePercent > 100):
		return nil, command.Usagef("--max-failure-percent is %d; expected 1 to 100", c.MaxFailurePercent)
	case c.Token != "":
		return c.start(t, r.Verb)
	case c.DryRun:
		return c.preview(t, r)
	default:
		return nil, outrider.WithHint(command.Usagef("%s requires --dry-run or --token", commandOf(r.Verb)),
			"add --dry-run to preview the selection; it prints the command that starts the operation")
	}
}

func (c *operationFlags) preview(t *selection.Table, r ops.PreviewRequest) (_ *output.Result, err error) {
	r.Where, r.Destination, r.All, r.Rate = strings.Join(c.Where, " "), c.Destination, c.All, float64(c.Rate)
	var listed idfile.List
	if t.Given["ids-file"] {
		if listed, err = readIDsFile(t, c.IDsFile); err != nil {
			return nil, err
		}
		r.IDs = listed.IDs
	}
	return withOperations(t, func(s selection.Service) (*output.Result, error) {
		stop := whileWaiting(func() { sayPreviewProgress(t, s, r) })
		p, err := s.Preview(t.Ctx, t.Actor(), r)
		stop()
		if err != nil {
			return nil, err
		}
		if failures := r.Verb == ops.VerbRedrive || r.Verb == ops.VerbDiscard; failures && r.Destination == "" && (r.All || p.Token == "") {
			t.NoteFailedTasks()
		}
		addLineNumbers(p.Unmatched, listed)
		return t.Result(p, func(w io.Writer) { writeOperationPreview(w, p) }, c.afterPreview(t, p)), nil
	})
}

func sayPreviewProgress(t *selection.Table, s selection.Service, r ops.PreviewRequest) {
	if r.FromArchive || len(r.Archives) > 0 {
		ctx, cancel := context.WithTimeout(t.Ctx, operationProgressEvery)
		defer cancel()
		if p, err := s.SearchProgress(ctx, t.Actor()); err == nil && p.Archives > 0 {
			t.Say("searched %d of %s", p.Searched, output.Plural(p.Archives, "archive", "archives"))
			return
		}
	}
	t.Say("selecting %ss for the preview", t.Noun())
}

// afterPreview returns the next command, with the start options that were already given.
func (c *operationFlags) afterPreview(t *selection.Table, p ops.Preview) string {
	switch {
	case p.Token == "" && (p.InTable || p.InArchives):
		return c.previewOfRest(t, p)
	case p.Token == "":
		return "outrider status" + t.Args()
	case len(p.Conflicts) > 0:
		return "outrider ops show " + p.Conflicts[0] + t.Args()
	}
	next := fmt.Sprintf("outrider %s --token %s%s", commandOf(p.Verb), p.Token, t.Args())
	if t.Given["canary"] {
		next += fmt.Sprint(" --canary ", c.Canary)
	}
	if t.Given["max-failure-percent"] {
		next += fmt.Sprint(" --max-failure-percent ", c.MaxFailurePercent)
	}
	return next + output.OptionIfSet("ticket", c.Ticket) + output.OptionIfSet("reason", cmp.Or(c.Reason, "TEXT"))
}

// previewOfRest returns the command that selects from the archives instead of the table, or the reverse.
func (c *operationFlags) previewOfRest(t *selection.Table, p ops.Preview) string {
	next := "outrider replay --dry-run"
	if p.InArchives {
		next += " --from-archive"
	}
	if c.All {
		next += " --all"
	}
	return next + output.OptionIfSet("where", strings.Join(c.Where, " ")) + output.OptionIfSet("destination", c.Destination) +
		output.OptionIfSet("ids-file", c.IDsFile) + t.Args()
}

func (c *operationFlags) start(t *selection.Table, verb ops.Verb) (*output.Result, error) {
	for _, flag := range []string{"dry-run", "where", "destination", "ids-file", "all", "payload-file", "reroute", "from-archive", "archive", "validate"} {
		if t.Given[flag] {
			return nil, command.Usagef("--%s cannot be used with --token, which starts the operation as it was previewed", flag)
		}
	}
	if strings.TrimSpace(c.Reason) == "" {
		return nil, command.Usagef("--token requires --reason")
	}
	r := ops.StartRequest{Token: c.Token, Verb: verb, Reason: c.Reason, Ticket: c.Ticket,
		Rate: float64(c.Rate), Canary: c.Canary, MaxFailureShare: float64(c.MaxFailurePercent) / 100}
	if t.Given["canary"] && c.Canary == 0 {
		r.Canary = -1
	}
	return withOperations(t, func(s selection.Service) (*output.Result, error) {
		// StartOperation reports an unknown token, or one of another command.
		if previewed, err := s.GetOperation(t.Ctx, ops.OperationRequest{ID: c.Token}); err == nil && commandOf(previewed.Verb) == verb {
			r.Verb = previewed.Verb
		}
		op, err := s.StartOperation(t.Ctx, t.Actor(), r)
		if err != nil {
			return nil, err
		}
		return c.await(t, s, op)
	})
}

func (c *operationFlags) scopeOf(finished bool) selection.Scope {
	s := selection.FilterScope(strings.Join(c.Where, " "))
	s.Operation, s.Finished = c.Token, finished
	return s
}
