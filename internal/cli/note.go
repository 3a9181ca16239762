package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
)

var canNote = capability{drivers.ToAct, errors.New("this source does not support notes")}

type noteCmd struct {
	selection
	Group string `arg:"" help:"Label of the group, as in the JSON output of outrider failures."`
	Text  string `placeholder:"TEXT" help:"The note, at most 2000 bytes. Without it, the note is removed."`
}

func (c *noteCmd) Run(a *app) error {
	return exitFor(withService(a, &c.selection, canNote, func(s service) error {
		note, err := s.SetFailureNote(a.ctx, a.actor(), ops.NoteRequest{Group: c.Group, Text: c.Text})
		if err != nil {
			return err
		}
		outcome := "saved"
		if note.Text == "" {
			outcome = "removed"
		}
		return a.print(note, func(w io.Writer) { fmt.Fprintln(w, "note", outcome) }, "outrider audit list --action note"+c.flags())
	}))
}
