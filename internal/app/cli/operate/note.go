package operate

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// Note is the command note.
type Note struct {
	selection.Flags
	Group string `arg:"" help:"Label of the group, as in the JSON output of outrider failures."`
	Text  string `placeholder:"TEXT" help:"The note, at most 2000 bytes. Without it, the note is removed."`
}

func (c *Note) Run(t *selection.Table) (*output.Result, error) {
	return command.WithExitCode(selection.WithService(t, selection.CanNote, func(s selection.Service) (*output.Result, error) {
		note, err := s.SetFailureNote(t.Ctx, t.Actor(), ops.NoteRequest{Group: c.Group, Text: c.Text})
		if err != nil {
			return nil, err
		}
		outcome := "saved"
		if note.Text == "" {
			outcome = "removed"
		}
		return t.Result(note, func(w io.Writer) { fmt.Fprintln(w, "note", outcome) }, "outrider audit list --action note"+t.Args()), nil
	}))
}
