package ops

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

const (
	noteAction   = "note"
	maxNoteBytes = 2000
)

// NoteRequest replaces the note of a failure group.
type NoteRequest struct {
	// Group is the FailureGroup.Label.
	Group string `json:"group"`
	// Text has at most 2,000 bytes. Empty text removes the note.
	Text string `json:"text,omitempty"`
}

// FailureNote is an operator's remark on a failure group. It outlasts the group's
// events, so it is shown again if the failure recurs.
type FailureNote struct {
	// Group is the group's label, with a digest in place of any text that can be an
	// error. Use AppliesTo to compare it with a label.
	Group string    `json:"group"`
	Text  string    `json:"text"`
	By    string    `json:"by"`
	At    time.Time `json:"at,omitzero"`
}

// AppliesTo reports whether n is a note on the group with this label. A note whose author
// saw only the summary of an error applies to all errors with that summary.
func (n FailureNote) AppliesTo(label string) bool {
	label = strings.TrimSpace(label)
	return n.Group == concealLabel(label, errtext.Reference) || n.Group == concealLabel(label, errtext.Summary)
}

// SetFailureNote records a note as an audit entry. The result has no time.
func (l *AuditLog) SetFailureNote(ctx context.Context, by Actor, r NoteRequest) (FailureNote, error) {
	note := FailureNote{Group: strings.TrimSpace(r.Group), Text: strings.TrimSpace(r.Text), By: by.Name}
	if note.Group == "" {
		return FailureNote{}, errorf(ErrInvalid, "a note requires the label of a failure group")
	}
	if max(len(note.Group), len(note.Text)) > maxNoteBytes {
		return FailureNote{}, errorf(ErrInvalid, "a note and its group can each have at most %d bytes", maxNoteBytes)
	}
	note.Group = concealLabel(note.Group, errtext.Reference)
	return note, l.Record(ctx, by, AuditRecord{Action: noteAction, Outcome: auditDone, Reason: note.Text, Detail: note.Group})
}

// FailureNotes returns the current note of each group, newest first. It reads the
// table's latest 1,000 changes to notes.
func (l *AuditLog) FailureNotes(ctx context.Context) ([]FailureNote, error) {
	notes, err := l.GroupNotes(ctx)
	return slices.DeleteFunc(notes.latest, func(n FailureNote) bool { return n.Text == "" }), err
}

// GroupNotes finds the notes of failure groups.
type GroupNotes struct {
	latest []FailureNote // the last change for each label, newest first; a removal has no text
}

// GroupNotes reads the same changes as FailureNotes.
func (l *AuditLog) GroupNotes(ctx context.Context) (GroupNotes, error) {
	page, err := l.ListAudit(withoutMask(ctx), AuditRequest{Action: noteAction, Table: l.cfg.Table, Limit: maxAuditPage})
	notes, seen := []FailureNote{}, map[string]bool{}
	for _, e := range page.Entries {
		group := concealLabel(e.Detail, errtext.Reference) // earlier releases stored the label
		if !seen[group] {
			notes = append(notes, FailureNote{Group: concealLabel(group, maskOf(ctx).concealer()), Text: e.Reason, By: e.Actor.Name, At: e.At})
		}
		seen[group] = true
	}
	return GroupNotes{notes}, err
}

// Of returns the note of a group, or the zero value. Releases up to 0.9.0 labeled causes differently.
// A note from then applies to the groups whose example had its label, until it is replaced or removed there.
func (n GroupNotes) Of(g FailureGroup) FailureNote {
	former := g.Label
	if i := strings.LastIndex(g.Label, g.Cause); g.Cause != "" && i >= 0 {
		former = g.Label[:i] + filter.FormerCause(g.Message) + g.Label[i+len(g.Cause):]
	}
	for _, note := range n.latest {
		switch {
		case !note.AppliesTo(g.Label) && !note.AppliesTo(former):
		case note.Text != "":
			return note
		case note.AppliesTo(g.Label): // it was removed
			former = g.Label
		}
	}
	return FailureNote{}
}
