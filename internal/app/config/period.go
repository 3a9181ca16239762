package config

import (
	"cmp"
	"fmt"
	"regexp"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
)

const (
	// shortPeriod is the retention period below which a check warns.
	shortPeriod = time.Hour
	// mostMonths is the largest number of minutes that is likely to be meant as months.
	mostMonths = 120
)

// minutesForm matches a duration whose author may have meant months.
var minutesForm = regexp.MustCompile(`^\d+m$`)

// outsideWhere has the effect of each value of table.outside_where.
var outsideWhere = map[string]string{
	"delete": "; this includes the finished rows that table.where excludes",
	"keep":   "; the rows that table.where excludes are kept",
	"":       "; the rows that table.where excludes are kept, and cleanup fails if some have expired, until table.outside_where is delete or keep",
}

// Period is a configured time after which data is deleted.
type Period struct {
	// Key is relative to the source, such as retention.published.
	Key    string
	Length time.Duration
	// Effect states what happens, such as "published events are deleted after 6 minutes, without an archive".
	Effect string
}

// Periods returns the retention periods that the source sets.
func (s *Source) Periods() (periods []Period) {
	r := s.Retention
	if r == nil {
		return nil
	}
	add := func(key string, length time.Duration, effect string) {
		if length > 0 {
			periods = append(periods, Period{"retention." + key, length, fmt.Sprintf(effect, words.Duration(length))})
		}
	}
	deleted := " are deleted after %s, without an archive"
	if r.Archive != nil {
		deleted = " are archived and deleted after %s"
	}
	if s.Table != nil && s.Table.Where != "" {
		deleted += outsideWhere[s.Table.OutsideWhere]
	}
	add("published", r.Published, "published events"+deleted)
	add("discarded", r.Discarded, "discarded events"+deleted)
	add("payloads", r.Payloads, "payloads of finished events are erased after %s")
	if t := r.Tasks; t != nil {
		add("tasks.done", t.Done, "completed tasks"+deleted)
		add("tasks.discarded", t.Discarded, "discarded tasks"+deleted)
		add("tasks.payloads", t.Payloads, "payloads of finished tasks are erased after %s")
	}
	if r.Archive != nil {
		add("archive.keep", r.Archive.Keep, "archives are permanently deleted %s after they were written")
	}
	add("inbox", r.Inbox, "inbox entries are deleted after %s, and later duplicates are processed again")
	return periods
}

// InboxPeriod returns retention.inbox, or 0. Copies have the period of their origin.
func (s *Source) InboxPeriod() time.Duration {
	switch {
	case s.Copies != nil:
		return s.Copies.Origin.InboxPeriod()
	case s.Retention != nil:
		return s.Retention.Inbox
	}
	return 0
}

// inboxAdvice reports an inbox that forgets events which can still be replayed from the table.
// Archives can be kept forever, so only a preview can tell whether an archived event is too old.
func (a *advisor) inboxAdvice(path string, s Source) {
	inbox, replayable := s.Retention.Inbox, cmp.Or(s.Retention.Payloads, s.Retention.Published)
	keepsEvents := len(a.DestinationsOf(s.Name)) > 0 && (s.Table == nil || s.Table.Delivered != "delete")
	if inbox == 0 || !keepsEvents || replayable > 0 && replayable <= inbox {
		return
	}
	period := "at any time"
	if replayable > 0 {
		period = "for " + words.Duration(replayable)
	}
	a.warn(CodeConflict, path, fmt.Sprintf("is %s, but events can be replayed %s, so a consumer can apply a replayed event again", words.Duration(inbox), period),
		"raise it, or set retention.published to at most this period")
}

func (a *advisor) shortPeriods(path string, s Source) {
	periods := s.Periods()
	if o := s.Operations; o != nil {
		periods = append(periods, Period{"operations.history", o.History, "the results of finished operations are deleted after " + words.Duration(o.History)})
	}
	for _, p := range periods {
		key := join(path, p.Key)
		switch n := int(p.Length.Minutes()); {
		case a.at[key].inMinutes && n <= mostMonths:
			a.warn(CodeShortRetention, key, p.Effect, fmt.Sprintf("m means minutes; if you meant months, write %dd", (n*365+11)/12))
		case p.Length < shortPeriod:
			a.warn(CodeShortRetention, key, p.Effect, "if that is too soon, set a longer period, such as 14d")
		}
	}
}
