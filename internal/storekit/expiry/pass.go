package expiry

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// PageRows is how many rows one step examines.
const PageRows = store.MaxRows

const discardedPrefix = "discarded:"

// Step is one page of a pass.
//
// Streams have no index on time, but row IDs grow with it. A pass therefore reads
// rows in order until a whole page is too recent. If discarded events have the
// shorter period, it then continues with those alone, which have an index.
type Step struct {
	After         int64 // rows up to this ID have been examined
	DiscardedOnly bool
	params        store.SegmentParams
}

// NewStep returns the step that p asks for.
func NewStep(p store.SegmentParams) (Step, error) {
	if p.Limit <= 0 {
		p.Limit = PageRows
	}
	after, discarded := strings.CutPrefix(p.After, discardedPrefix)
	s := Step{DiscardedOnly: discarded || p.Periods.Published <= 0, params: p}
	if p.After != "" {
		var err error
		if s.After, err = strconv.ParseInt(after, 10, 64); err != nil {
			return s, fmt.Errorf("SegmentParams.After is %q, which is not the Next value of a page", p.After)
		}
	}
	return s, nil
}

// Next returns the position that continues the pass after a row ID.
func (s Step) Next(after int64) string {
	if s.DiscardedOnly {
		return discardedPrefix + strconv.FormatInt(after, 10)
	}
	return strconv.FormatInt(after, 10)
}

// Page evaluates the step. ids are the first PageRows candidates after s.After and
// up to end, and events are those of them that exist.
func (s Step) Page(ids []int64, events []Event, end int64) store.SegmentPage {
	var page store.SegmentPage
	periods := s.params.Periods
	period := periods.Published
	if s.DiscardedOnly {
		period = periods.Discarded
	}
	if period <= 0 {
		return page
	}
	expired := make([]Event, 0, len(events))
	recent := 0
	for _, e := range events {
		if 0 <= e.Age && e.Age < period { // a future time says nothing about later rows
			recent++
		}
		switch {
		case s.params.Payloads && !e.HasPayload:
		case e.Expired(periods):
			expired = append(expired, e)
		case e.Age >= period && !e.finished():
			page.Needed++
		}
	}
	for chunk := range slices.Chunk(expired, s.params.Limit) {
		page.Segments = append(page.Segments, newSegment(chunk, s.params))
	}
	if len(ids) == PageRows {
		end = ids[PageRows-1]
	}
	switch {
	case end == math.MaxInt64:
	case recent < PageRows:
		page.Next = s.Next(end)
	case 0 < periods.Discarded && periods.Discarded < period:
		s.DiscardedOnly = true
		page.Next = s.Next(end)
	}
	return page
}
