package inspect

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// topFailureInterval limits how often top groups failures, which reads all of them.
const topFailureInterval = 10 * time.Second

// Top is the command top.
type Top struct {
	selection.Flags
	refreshing
}

func (*Top) Help() string {
	return "On a terminal, the screen is redrawn until you press Ctrl-C. " +
		"Otherwise each update is appended; with -o json, as one object per line."
}

// topFrame is one update of top.
type topFrame struct {
	At       time.Time         `json:"at"`
	Status   ops.SourceStatus  `json:"status"`
	Failures ops.FailureReport `json:"failures"`
	causesView
	Reasons []ops.Finding `json:"reasons,omitempty"`
	// Growth is the change of each backlog since the last update, where both counts are exact.
	Growth map[string]float64 `json:"backlog_change_per_second,omitempty"`
	Next   string             `json:"next"`

	failuresAt time.Time
	table      *selection.Table
}

func (c *Top) Run(t *selection.Table) (*output.Result, error) {
	return selection.WithService(t, selection.CanInspect, func(q selection.Service) (*output.Result, error) {
		frame := topFrame{table: t}
		return nil, c.repeat(t, func(ctx context.Context) error {
			if err := frame.update(ctx, q); err != nil {
				return err
			}
			frame.Next = "outrider status" + t.Args()
			if frame.Failures.Total.N > 0 || len(frame.Causes) > 0 {
				frame.Next = "outrider failures" + t.Args()
			}
			return outputError(c.draw(t, &frame))
		})
	})
}

func (f *topFrame) update(ctx context.Context, q selection.Service) error {
	ctx, cancel := context.WithTimeout(ctx, selection.OpenTimeout)
	defer cancel()
	status, err := q.Status(ctx, ops.StatusRequest{})
	if err != nil {
		return err
	}
	now := time.Now()
	f.Growth = backlogGrowth(f.Status, status, now.Sub(f.At))
	f.At, f.Status = now.UTC(), status
	if now.Sub(f.failuresAt) < topFailureInterval {
		return nil
	}
	o, err := q.Overview(ctx)
	if err != nil {
		return err
	}
	f.causesView, f.Reasons = viewCauses(o.Causes, "", o.CausesErr), diagnose(f.table, o)
	if f.Failures, err = q.Failures(ctx, ops.FailuresRequest{Limit: 5}); err == nil {
		f.failuresAt = time.Now()
	}
	return err
}

func backlogGrowth(before, after ops.SourceStatus, elapsed time.Duration) map[string]float64 {
	growth, earlier := map[string]float64{}, exactBacklogs(before)
	for name, n := range exactBacklogs(after) {
		if was, ok := earlier[name]; ok && elapsed > 0 {
			growth[name] = float64(n-was) / elapsed.Seconds()
		}
	}
	return growth
}

func exactBacklogs(s ops.SourceStatus) map[string]int64 {
	backlogs := map[string]int64{}
	for _, d := range s.Destinations {
		if !d.Pending.Estimate && !d.Publishing.Estimate && !d.Waiting.Estimate {
			backlogs[d.Name] = d.Pending.N + d.Publishing.N + d.Waiting.N
		}
	}
	return backlogs
}

func (f *topFrame) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s  source %s, table %s\n", output.Stamp(f.At), f.Status.Source, f.Status.Table)
	writeReasons(&b, f.Reasons, f.Next)
	WriteStatus(&b, withoutRepeatedWarnings(f.Status))
	for _, d := range f.Status.Destinations {
		if rate := f.Growth[d.Name]; rate != 0 {
			fmt.Fprintf(&b, "%s: backlog %+.1f/s\n", d.Name, rate)
		}
	}
	if len(f.Failures.Groups) > 0 {
		fmt.Fprintln(&b)
		writeFailureGroups(&b, f.Failures)
	}
	fmt.Fprintf(&b, "next: %s\n", f.Next)
	return output.Printable(b.String())
}

func (c *Top) draw(t *selection.Table, f *topFrame) error {
	if t.JSON {
		f.Next = t.Advice(f.Next)
		return json.NewEncoder(t.Out).Encode(f)
	}
	text := t.Advice(f.text())
	if !c.Once {
		text = screenUpdate(t.Out, text)
	}
	_, err := io.WriteString(t.Out, text)
	return err
}

// screenUpdate makes text replace the content of a terminal, or follow earlier output.
func screenUpdate(out io.Writer, text string) string {
	file, ok := out.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return text + "\n"
	}
	_, height, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return text + "\n"
	}
	lines := strings.SplitAfter(text, "\n")
	if height > 1 {
		lines = lines[:min(len(lines), height-1)]
	}
	const clearScreen = "\x1b[H\x1b[J"
	return clearScreen + strings.Join(lines, "")
}
