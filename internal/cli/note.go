package cli

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/ops"
)

type noteCmd struct {
	selection
	Group string `arg:"" help:"Label of the group, as in the JSON output of outrider failures."`
	Text  string `placeholder:"TEXT" help:"The note, at most 2000 bytes. Without it, the note is removed."`
}

func (c *noteCmd) Run(t *selectedTable) (*result, error) {
	return withExitCode(withService(t, canNote, func(s service) (*result, error) {
		note, err := s.SetFailureNote(t.ctx, t.actor(), ops.NoteRequest{Group: c.Group, Text: c.Text})
		if err != nil {
			return nil, err
		}
		outcome := "saved"
		if note.Text == "" {
			outcome = "removed"
		}
		return t.result(note, func(w io.Writer) { fmt.Fprintln(w, "note", outcome) }, "outrider audit list --action note"+t.args()), nil
	}))
}
