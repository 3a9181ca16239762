package inspect

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// batchView is the result of explain --batch, and of show for a task that still follows its batch.
type batchView struct {
	Batch ops.Batch `json:"batch"`
}

// writeBatch describes a batch, which can be nil.
func writeBatch(w io.Writer, b *ops.Batch, flags string) {
	if b == nil {
		return
	}
	fmt.Fprintf(w, "batch %q: %s\n", b.Name, cmp.Or(string(b.State), "Unknown"))
	var rows [][]string
	add := func(name, value string) {
		if value != "" {
			rows = append(rows, []string{"  " + name, output.Line(value, 4000)})
		}
	}
	add("members", b.ProgressText())
	add("why", b.Text)
	add("followed by", strings.TrimSpace(b.ThenType+" "+b.ThenID))
	if b.Parent != "" {
		add("in batch", fmt.Sprintf("%q", b.Parent))
	}
	add("fix", output.WithFlags(b.Fix, flags))
	output.Table(w, rows...)
}

// followerResult describes a task that is still in the row of its batch.
func followerResult(t *selection.Table, value any, b *ops.Batch) *output.Result {
	return t.Result(value, func(w io.Writer) {
		fmt.Fprintf(w, "task %s, type %s, is enqueued when its batch ends\n", output.Line(b.ThenID, 80), output.Line(b.ThenType, 255))
		writeBatch(w, b, t.Args())
	}, t.Complete(b.Next))
}

// writeOpenBatches is the part of status that lists batches.
func writeOpenBatches(w io.Writer, open *ops.OpenBatches) {
	if open == nil {
		return
	}
	rows := [][]string{{"OPEN BATCH", "CREATED", "FOLLOWED BY", "STATE"}}
	for _, b := range open.First {
		rows = append(rows, []string{output.Line(b.Name, 80), output.When(b.CreatedAt), output.Line(cmp.Or(b.ThenType, "-"), 40), output.Line(b.Text, 120)})
	}
	fmt.Fprintln(w)
	output.Table(w, rows...)
	if open.Count.N > int64(len(open.First)) {
		fmt.Fprintf(w, "open batches: %s, of which stuck: %d\n", output.Count(open.Count), open.Stuck)
	}
}
