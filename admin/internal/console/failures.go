package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops"
)

type failureReport struct {
	ops.FailureReport
	notes ops.GroupNotes
}

func loadFailures(ctx context.Context, v *view) (r failureReport, err error) {
	s := v.service
	r.FailureReport, err = web.Cached(ctx, s, s.Failures, ops.FailuresRequest{Where: searchFilter(v), By: v.Param("by")})
	if err == nil && len(r.Groups) > 0 && !v.ReadOnly {
		r.notes, err = web.CachedFunc(ctx, s, "notes", s.GroupNotes)
	}
	return r, err
}

// Heading names a cause by one of its messages, because its label has # for each number. The end of
// a long label tells tracebacks apart.
func (r failureReport) Heading(g ops.FailureGroup) string {
	if slices.Equal(r.By, []string{"cause"}) {
		heading := clip(cause.Display(cmp.Or(g.Message, g.Label)))
		if i := strings.LastIndex(g.Cause, cause.Omission); i >= 0 {
			heading = strings.TrimSuffix(heading, "…") + g.Cause[i:]
		}
		return heading
	}
	return clip(g.Label)
}

// Note returns the note of a group, which can be empty.
func (r failureReport) Note(g ops.FailureGroup) ops.FailureNote { return r.notes.Of(g) }

func noteRequest(v *view) ops.NoteRequest {
	return ops.NoteRequest{Group: v.Param("subject"), Text: v.Param("text")}
}
