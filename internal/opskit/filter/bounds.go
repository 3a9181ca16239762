package filter

import (
	"math"
	"slices"
	"strconv"
	"time"
)

// Span is an inclusive range of integers.
type Span struct{ Min, Max int64 }

func unknownSpan() Span { return Span{math.MinInt64, math.MaxInt64} }

// Bounds enclose the events of an archive: their creation times in microseconds since 1970,
// and those of their row IDs and event IDs that are integers.
type Bounds struct{ Created, Rows, IDs Span }

// CreatedBefore encloses all events that are older than t.
func CreatedBefore(t time.Time) Bounds {
	return Bounds{Span{math.MinInt64, t.UnixMicro()}, unknownSpan(), unknownSpan()}
}

// TimeSpan encloses two times in RFC 3339, or all times if one of them is invalid.
func TimeSpan(oldest, newest string) Span {
	first, errFirst := time.Parse(time.RFC3339, oldest)
	last, errLast := time.Parse(time.RFC3339, newest)
	if errFirst != nil || errLast != nil {
		return unknownSpan()
	}
	return Span{first.UnixMicro(), last.UnixMicro()}
}

// RowSpan encloses the row IDs from least to greatest, in the order of length and then bytes.
func RowSpan(least, greatest string) Span {
	first, firstOK := natural(least)
	last, lastOK := natural(greatest)
	switch {
	case !firstOK || !lastOK:
		return unknownSpan()
	case len(least) < len(greatest): // -7 and 007 are between 9 and 100
		return Span{math.MinInt64, last}
	}
	return Span{first, last}
}

// IDSpan is RowSpan for event IDs. It is empty if they are too long to be integers, as UUIDs are.
func IDSpan(least, greatest string) Span {
	if len(least) > len("9223372036854775807") {
		return Span{0, -1}
	}
	return RowSpan(least, greatest)
}

// natural parses an integer without a sign or leading zeros.
func natural(s string) (int64, bool) {
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil && n >= 0 && strconv.FormatInt(n, 10) == s
}

// OverlapsPeriod reports whether s has a time from since to before until. A zero time is no bound.
func (s Span) OverlapsPeriod(since, until time.Time) bool {
	return (since.IsZero() || since.UnixMicro() <= s.Max) && (until.IsZero() || s.Min <= until.Add(-1).UnixMicro())
}

func (s Span) withinPeriod(since, until time.Time) bool {
	return (since.IsZero() || since.Add(-1).UnixMicro() < s.Min) && (until.IsZero() || s.Max < until.UnixMicro())
}

// mayOverlap ignores an end that is not a natural number.
func (s Span) mayOverlap(from, to string) bool {
	first, firstOK := natural(from)
	last, lastOK := natural(to)
	return (!firstOK || first <= s.Max) && (!lastOK || s.Min <= last)
}

// MayMatch is false only if f selects no event within b.
func (f Filter) MayMatch(b Bounds, now time.Time) bool {
	return !slices.ContainsFunc(f.terms, func(t term) bool { return !t.mayMatch(b, now) })
}

func (t *term) mayMatch(b Bounds, now time.Time) bool {
	switch t.field {
	case "since", "until", "created":
		if t.negated {
			return !t.some(func(v *value) bool { return b.Created.withinPeriod(v.since.at(now), v.until.at(now)) })
		}
		return t.some(func(v *value) bool { return b.Created.OverlapsPeriod(v.since.at(now), v.until.at(now)) })
	case "id", "row":
		return t.negated || t.some(func(v *value) bool {
			if v.id == "" {
				return b.Rows.mayOverlap(v.from, v.to)
			}
			return b.Rows.mayOverlap(v.id, v.id) || t.field == "id" && b.IDs.mayOverlap(v.id, v.id)
		})
	}
	return true
}

// MayHaveAny returns a test that is false only for bounds without any of the row IDs or event IDs.
// An empty list is no condition.
func MayHaveAny(ids []string) func(Bounds) bool {
	var numbers []int64
	for _, id := range ids {
		if n, ok := natural(id); ok {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	has := func(s Span) bool {
		i, _ := slices.BinarySearch(numbers, s.Min)
		return i < len(numbers) && numbers[i] <= s.Max
	}
	return func(b Bounds) bool { return len(ids) == 0 || len(numbers) < len(ids) || has(b.Rows) || has(b.IDs) }
}
