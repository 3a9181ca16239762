package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/ops"
)

type failureReport struct {
	ops.FailureReport
	notes []ops.FailureNote
}

func loadFailures(ctx context.Context, v *view) (r failureReport, err error) {
	s := v.service
	r.FailureReport, err = web.Cached(ctx, s, s.Failures, ops.FailuresRequest{Where: searchFilter(v), By: v.Param("by")})
	if err == nil && len(r.Groups) > 0 && !v.ReadOnly {
		r.notes, err = web.CachedFunc(ctx, s, "notes", s.FailureNotes)
	}
	return r, err
}

// Heading names a cause by one of its messages, because its label has # for each number.
func (r failureReport) Heading(g ops.FailureGroup) string {
	if slices.Equal(r.By, []string{"cause"}) {
		return clip(cause.Display(cmp.Or(g.Message, g.Label)))
	}
	return clip(g.Label)
}

// Note returns the note of a group, which can be empty.
func (r failureReport) Note(g ops.FailureGroup) ops.FailureNote {
	for _, note := range r.notes {
		if note.AppliesTo(g.Label) {
			return note
		}
	}
	return ops.FailureNote{}
}

func noteRequest(v *view) ops.NoteRequest {
	return ops.NoteRequest{Group: v.Param("subject"), Text: v.Param("text")}
}
