package myorder

import (
	"fmt"
	"slices"
	"sort"
	"strings"
)

// A gap is a range of IDs that a transaction may still commit. If step is not 0, the gap omits every
// step-th ID, so that one gap describes all holes that auto_increment_increment leaves between
// events. The first and last ID always belong to the gap.
type gap struct{ first, last, step int64 }

func (g gap) omits(id int64) bool { return g.step != 0 && (id-g.first+1)%g.step == 0 }

func (g gap) has(id int64) bool { return g.first <= id && id <= g.last && !g.omits(id) }

// omitted returns the number of events inside the range, which a query of the gap has to skip.
func (g gap) omitted() int64 {
	if g.step == 0 {
		return 0
	}
	return (g.last - g.first + 1) / g.step
}

// within returns the part of g from first to last, as at most two gaps.
func (g gap) within(first, last int64) gaps {
	first, last = max(first, g.first), min(last, g.last)
	if g.omits(first) {
		first++
	}
	if g.omits(last) {
		last--
	}
	if first > last {
		return nil
	}
	if g.step == 0 {
		return gaps{{first, last, 0}}
	}
	omitted := first + g.step - 1 - (first-g.first)%g.step // the first such ID
	switch {
	case omitted > last:
		return gaps{{first, last, 0}}
	case omitted-first == g.step-1:
		return gaps{{first, last, g.step}}
	}
	return append(gaps{{first, omitted - 1, 0}}, g.within(omitted+1, last)...)
}

func (g gap) condition(column string) string {
	switch {
	case g.first == g.last:
		return fmt.Sprintf("%s = %d", column, g.first)
	case g.step == 0:
		return fmt.Sprintf("%s between %d and %d", column, g.first, g.last)
	}
	return fmt.Sprintf("%[1]s between %[2]d and %[3]d and (%[1]s - %[4]d) %% %[5]d <> 0", column, g.first, g.last, g.first-1, g.step)
}

// gaps is a set of IDs. Its ranges ascend and do not overlap.
type gaps []gap

// search returns the index of the first gap that ends at or after id.
func (s gaps) search(id int64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].last >= id })
}

func (s gaps) has(id int64) bool {
	i := s.search(id)
	return i < len(s) && s[i].has(id)
}

// within returns the IDs of s from first to last, in a new slice.
func (s gaps) within(first, last int64) (part gaps) {
	for _, g := range s[s.search(first):] {
		if g.first > last {
			break
		}
		part = append(part, g.within(first, last)...)
	}
	return part
}

// add appends the IDs from first to last, which are above all IDs of s. It can modify the last gap.
func (s gaps) add(first, last int64) gaps {
	if len(s) > 0 {
		g := &s[len(s)-1]
		step := last - first + 2
		switch {
		case g.step == 0 && g.last+1 == first:
			g.last = last
			return s
		case g.last+2 == first && step <= maxStep &&
			(g.step == step && g.omits(first-1) || g.step == 0 && g.last-g.first+2 == step):
			g.last, g.step = last, step
			return s
		}
	}
	return append(s, gap{first, last, 0})
}

// maxStep is the highest value of auto_increment_increment.
const maxStep = 65535

// compact returns the same IDs in fewer gaps, if their holes are regular.
func (s gaps) compact() (short gaps) {
	for _, g := range s {
		if g.step == 0 {
			short = short.add(g.first, g.last)
		} else {
			short = append(short, g)
		}
	}
	return short
}

// without returns the IDs of s that lie outside the ranges of cut, in a new slice. No gap of the
// result spans a range of cut, so the result can serve as a cut itself.
func (s gaps) without(cut gaps) (rest gaps) {
	for _, g := range s {
		next := g.first
		for _, c := range cut[cut.search(g.first):] {
			if c.first > g.last {
				break
			}
			rest = append(rest, g.within(next, c.first-1)...)
			next = c.last + 1
		}
		rest = append(rest, g.within(next, g.last)...)
	}
	return rest
}

// missingFrom returns the ranges of s that other does not have in the same form.
func (s gaps) missingFrom(other gaps) gaps {
	return slices.DeleteFunc(slices.Clone(s), func(g gap) bool {
		i := other.search(g.first)
		return i < len(other) && other[i] == g
	})
}

// rowsPerRange is the number of rows that the server skips in the time that it needs for one range.
const rowsPerRange = 32

// cost estimates the work of querying s, in ranges.
func (s gaps) cost() int {
	var rows int64
	for _, g := range s {
		rows += g.omitted()
	}
	return len(s) + int(rows/rowsPerRange)
}

// condition returns SQL that is true for the IDs of s. Many gaps form a tree, because the server
// evaluates the condition for each row that it reads.
func (s gaps) condition(column string) string {
	const fanOut = 16
	if len(s) == 0 {
		return "false"
	}
	var terms []string
	for part := range slices.Chunk(s, (len(s)+fanOut-1)/fanOut) {
		if len(part) == 1 {
			terms = append(terms, part[0].condition(column))
		} else {
			terms = append(terms, fmt.Sprintf("%s between %d and %d and %s", column, part[0].first, part[len(part)-1].last, part.condition(column)))
		}
	}
	return "(" + strings.Join(terms, " or ") + ")"
}

// ranges returns the ranges of consecutive IDs in an ascending list.
func ranges(ids []int64) (s gaps) {
	for _, id := range ids {
		if n := len(s); n > 0 && s[n-1].last+1 == id {
			s[n-1].last = id
		} else {
			s = append(s, gap{id, id, 0})
		}
	}
	return s
}
