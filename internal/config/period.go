package config

import (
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
	add("published", r.Published, "published events"+deleted)
	add("discarded", r.Discarded, "discarded events"+deleted)
	add("payloads", r.Payloads, "payloads of finished events are erased after %s")
	if t := r.Tasks; t != nil {
		add("tasks.done", t.Done, "completed tasks"+deleted)
		add("tasks.discarded", t.Discarded, "discarded tasks"+deleted)
		add("tasks.payloads", t.Payloads, "payloads of finished tasks are erased after %s")
	}
	add("inbox", r.Inbox, "inbox entries are deleted after %s, and later duplicates are processed again")
	return periods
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
