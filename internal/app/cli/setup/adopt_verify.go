package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/adopt/verify"
	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/rowstore"
)

// progressInterval is the time between two progress lines of one phase.
const progressInterval = 5 * time.Second

// verifyFlags are the flags of adopt --verify.
type verifyFlags struct {
	Verify            bool          `help:"While your publisher runs, compare its rows, columns and messages with the mapping in FILE. Writes nothing. Exits with status 0 only if something was compared and everything agreed."`
	Rows              int           `default:"200" placeholder:"N" help:"Number of rows that --verify collects, up to 1500. Default: 200."`
	Duration          time.Duration `default:"2m" placeholder:"DURATION" help:"Longest time for which --verify collects rows. Default: 2m."`
	Patience          time.Duration `default:"30s" placeholder:"DURATION" help:"Time that --verify gives the publisher to finish a row. It must exceed the polling interval. Default: 30s."`
	IgnoreHeader      []string      `placeholder:"NAME" help:"Header of the publisher that --verify does not compare. * matches any text. Repeatable."`
	IgnoreUnexplained bool          `help:"Let --verify succeed although the broker has messages that no observed row explains, such as those of other producers."`
	Destination       string        `placeholder:"NAME" help:"Destination whose messages --verify compares, if a captured table has several."`
}

func (f *verifyFlags) check(t *selection.Table) error {
	others := []string{"check", "preview", "to", "query", "limit"}
	if !f.Verify {
		others = []string{"rows", "duration", "patience", "ignore-header", "ignore-unexplained", "destination"}
	}
	switch i := slices.IndexFunc(others, func(name string) bool { return t.Given[name] }); {
	case i >= 0 && f.Verify:
		return command.Usagef("--verify cannot be used with --%s", others[i])
	case i >= 0:
		return command.Usagef("--%s requires --verify", others[i])
	case f.Rows < 1 || f.Rows > verify.MaxRows:
		return command.Usagef("--rows must be between 1 and %d", verify.MaxRows)
	case f.Duration <= 0 || f.Patience <= 0:
		return command.Usagef("--duration and --patience must be positive")
	}
	return nil
}

// verifyView is the result of adopt --verify.
type verifyView struct {
	Table string `json:"table"`
	*verify.Report
	// MessagesSkipped is the reason why the broker was not read.
	MessagesSkipped string `json:"messages_skipped,omitempty"`
}

func (c *Adopt) verify(t *selection.Table) (*output.Result, error) {
	src, err := c.source(t)
	if err != nil {
		return nil, err
	}
	mapped := cmp.Or(src.Captured, src.Table)
	if mapped == nil || mapped == &rowstore.OutboxTasks {
		return nil, outrider.WithHint(command.Usagef("--verify requires a configuration file whose source has a table mapping"),
			"create one with: outrider adopt --db DSN --table TABLE --to URL > outrider.yaml")
	}
	db, dialect, err := drivers.OpenApplicationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	if c.Table != "" && !adopt.Same(t.Ctx, db, dialect, mapped.Name, c.Table) {
		return nil, command.Usagef("source %s maps the table %s, not %s", src.Name, mapped.Name, c.Table)
	}
	view := verifyView{Table: mapped.Name}
	settings := verify.Config{DB: db, Dialect: dialect, Table: *mapped, Captured: src.Captured != nil,
		ErasesPayloads: src.Retention != nil && src.Retention.Payloads > 0, IgnoreUnexplained: c.IgnoreUnexplained,
		Rows: c.Rows, Duration: c.Duration, Patience: c.Patience, Progress: c.progress(t, mapped.Name)}
	if t.Config.Admin != nil {
		settings.Mask = t.Config.Admin.Mask.Rules()
	}
	if settings.Messages, view.MessagesSkipped, err = c.openMessages(t, src); err != nil {
		return nil, err
	}
	if settings.Messages != nil {
		defer settings.Messages.Close(context.WithoutCancel(t.Ctx)) //nolint:errcheck // nothing was sent
	}
	ctx, stop := signal.NotifyContext(t.Ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process
	if view.Report, err = verify.Run(ctx, settings); err != nil {
		return nil, drivers.Explain(err)
	}
	if src.Captured != nil {
		advisePolling(view.Differences)
		advisePolling(view.Undecided)
	}
	for i, note := range view.Notes { // they can quote the broker's errors
		view.Notes[i] = t.Redact(note)
	}
	if view.Verdict != verify.Agreed {
		err = &command.ExitError{Code: command.ExitFailed}
	}
	return t.Result(view, view.write, view.next()), err
}

// withoutCapture completes a fix whose key a captured source refuses.
const withoutCapture = "this key requires polling, so also remove capture from the source"

// advisePolling completes the fixes of a captured source.
func advisePolling(findings []verify.Finding) {
	for i, f := range findings {
		if config.RequiresPolling(strings.TrimPrefix(f.Key, "table.")) {
			findings[i].Advice = strings.TrimPrefix(f.Advice+"; "+withoutCapture, "; ")
		}
	}
}

// openMessages connects to the source's destination, or returns the reason why it has no messages to read.
func (f *verifyFlags) openMessages(t *selection.Table, src config.Source) (_ *messages.Comparison, skipped string, err error) {
	found := slices.DeleteFunc(slices.Clone(t.Config.Destinations), func(d config.Destination) bool {
		return d.Source != src.Name || f.Destination != "" && d.Name != f.Destination
	})
	switch {
	case len(found) == 0 && f.Destination != "":
		return nil, "", command.Usagef("source %s has no destination named %q", src.Name, f.Destination)
	case len(found) > 1:
		return nil, "", command.Usagef("source %s has several destinations: select one with --destination", src.Name)
	case len(found) == 0 && len(t.Config.WorkersOf(src.Name)) > 0:
		return nil, "the requests of task workers cannot be read", nil
	case len(found) == 0:
		return nil, "the source has no destination", nil
	}
	comparison, err := drivers.OpenComparison(t.Ctx, src, found[0], messages.Options{IgnoreHeaders: f.IgnoreHeader, Wait: min(f.Patience, 10*time.Second)},
		t.Logger(config.Log{Level: "warn"}))
	if errors.Is(err, messages.ErrUnreadable) {
		return nil, "only Kafka, NATS JetStream and Redis Streams can be read", nil
	}
	return comparison, "", err
}

// progress returns a function that prints each new phase, and the counts periodically.
func (f *verifyFlags) progress(t *selection.Table, table string) func(verify.Progress) {
	var last time.Time
	phase := verify.Collecting
	return func(p verify.Progress) {
		switch {
		case last.IsZero():
			t.Say("Watching %s for %s or %s. Nothing is written. Press Ctrl-C to end early.", table, output.Plural(f.Rows, "row", "rows"), words.Duration(f.Duration))
		case p.Phase == phase && time.Since(last) < progressInterval:
			return
		case p.Phase == verify.Comparing:
			t.Say("Reading messages.")
		case p.Phase == verify.Waiting && p.Unfinished+p.LeftAlone > 0:
			t.Say("%d finished; waiting to see whether the publisher finishes %d more.", p.Finished, p.Unfinished+p.LeftAlone)
		default:
			t.Say("%d finished, %d unfinished, %d excluded.", p.Finished, p.Unfinished, p.LeftAlone)
		}
		last, phase = time.Now(), p.Phase
	}
}

func (v verifyView) next() string {
	switch v.Verdict {
	case verify.Agreed:
		return "switch publishers; see docs/guides/adopting.md"
	case verify.Different:
		return "correct the mapping, and verify again"
	default:
		return "resolve the undecided findings, and verify again"
	}
}

func (v verifyView) write(w io.Writer) {
	n := v.Counts
	counts := [][]string{{"finished by the publisher", fmt.Sprintf("%d (%d also seen pending)", n.Finished, n.SeenPending)}}
	if n.LeftAlone > 0 {
		counts = append(counts, []string{"excluded and not finished", fmt.Sprint(n.LeftAlone)})
	}
	if n.Unfinished > 0 {
		counts = append(counts, []string{"unfinished at the end", fmt.Sprint(n.Unfinished)})
	}
	compared := fmt.Sprint(n.Messages)
	if v.MessagesSkipped != "" {
		compared = "none: " + v.MessagesSkipped
	}
	if counts = append(counts, []string{"messages compared", compared}); n.Ordered > 0 {
		counts = append(counts, []string{"order compared", output.Plural(n.Ordered, "pair of messages", "pairs of messages")})
	}
	output.Table(w, counts...)
	writeVerifyFindings(w, "DIFFERENCE", v.Differences)
	writeVerifyFindings(w, "UNDECIDED", v.Undecided)
	fmt.Fprintln(w)
	for _, note := range v.Notes {
		fmt.Fprintln(w, output.Line(note, 500))
	}
	switch {
	case v.Verdict == verify.Different:
		fmt.Fprintln(w, "The mapping differs from the publisher.")
	case v.Verdict == verify.Undecided:
		fmt.Fprintln(w, "The mapping is not verified.")
	case v.MessagesSkipped != "":
		fmt.Fprintln(w, "The compared rows agree. Messages were not compared.")
	case v.Unexplained > 0:
		fmt.Fprintf(w, "The compared rows and messages agree. Not compared: %s that the relay may not send.\n", output.Plural(v.Unexplained, "other message", "other messages"))
	default:
		fmt.Fprintln(w, "The compared rows and messages agree.")
	}
}

// writeVerifyFindings writes one row for each finding, with its example and its fix below it.
func writeVerifyFindings(w io.Writer, heading string, findings []verify.Finding) {
	if len(findings) == 0 {
		return
	}
	rows := [][]string{{"ROWS", heading}}
	for _, f := range findings {
		number := "-"
		if f.Rows > 0 {
			number = fmt.Sprint(f.Rows)
		}
		rows = append(rows, []string{number, output.Line(f.What, 200)})
		if f.Row != "" {
			rows = append(rows, []string{"", "  row " + output.Line(strings.TrimSuffix(f.Row+": "+f.Example, ": "), 300)})
		} else if f.Example != "" {
			rows = append(rows, []string{"", "  " + output.Line(f.Example, 300)})
		}
		rows = append(rows, []string{"", "  fix: " + output.Line(fixText(f), 500)})
	}
	fmt.Fprintln(w)
	output.Table(w, rows...)
}

func fixText(f verify.Finding) string {
	fix := f.Key
	switch {
	case f.Value != "" && f.Key == messages.IgnoreFlag:
		fix += " " + output.Quote(f.Value)
	case f.Value != "":
		fix += ": " + f.Value
	}
	if fix == "" || f.Advice == "" {
		return fix + f.Advice
	}
	return fix + " (" + f.Advice + ")"
}
