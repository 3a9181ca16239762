package messages

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
)

// aspect identifies a Difference.
type aspect struct {
	kind   Kind
	header string
}

// differ compares one row's message with one of the publisher's.
type differ struct {
	ignore []string // header name patterns
}

func (d differ) ignores(name string) bool {
	return slices.ContainsFunc(d.ignore, func(pattern string) bool {
		ok, _ := path.Match(pattern, name) // Open has validated the pattern
		return ok
	})
}

func (d differ) equal(e *expected, o *observed) bool {
	for range d.aspects(e, o) {
		return false
	}
	return true
}

// aspects yields each difference once.
func (d differ) aspects(e *expected, o *observed) iter.Seq[aspect] {
	return func(yield func(aspect) bool) {
		sameBody := o.FieldsOnly || sameBytes(e.Body, o.Body)
		for _, check := range [...]struct {
			kind    Kind
			differs bool
		}{
			{Target, e.Target != o.Target},
			{Partition, comparesPartition(e, o) && e.Partition != o.Partition},
			{Key, !sameBytes(e.Key, o.Key)},
			{Body, !sameBody && e.body != o.body},
			{BodyBytes, !sameBody && e.body == o.body},
		} {
			if check.differs && !yield(aspect{kind: check.kind}) {
				return
			}
		}
		for i, h := range o.Headers {
			named := func(other readback.Header) bool { return other.Name == h.Name }
			if slices.ContainsFunc(o.Headers[:i], named) || slices.Equal(headersNamed(&e.Message, h.Name), headersNamed(&o.Message, h.Name)) {
				continue
			}
			if !d.ignores(h.Name) && !yield(aspect{Header, h.Name}) {
				return
			}
		}
	}
}

// comparesPartition is false if another difference already explains the partition.
func comparesPartition(e *expected, o *observed) bool {
	return e.Partition != readback.NoPartition && e.Target == o.Target && sameBytes(e.Key, o.Key)
}

// sameBytes distinguishes null from empty, as consumers do.
func sameBytes(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

// headersNamed returns the headers of a name, which Kafka and NATS allow to repeat.
func headersNamed(m *readback.Message, name string) (found []readback.Header) {
	for _, h := range m.Headers {
		if h.Name == name {
			found = append(found, h)
		}
	}
	return found
}

// rowAspects returns the differences of a row after the search.
func (d differ) rowAspects(e *expected) []aspect {
	switch {
	case (e.excluded || e.row.Optional) && e.found == nil:
		return nil
	case e.excluded:
		return []aspect{{kind: Filtered}}
	case e.rejected != nil:
		return []aspect{{kind: Unsendable}}
	case e.found == nil:
		return []aspect{{kind: Missing}}
	}
	return slices.Collect(d.aspects(e, e.found))
}

var kindOrder = []Kind{Unsendable, Filtered, Missing, Target, Partition, Key, Body, BodyBytes, Header}

func summarize(rows []*expected, d differ, a adviser) (r Report) {
	groups := map[aspect][]*expected{}
	added, ignored := map[string]bool{}, map[string]bool{}
	for _, e := range rows {
		aspects := d.rowAspects(e)
		for _, each := range aspects {
			groups[each] = append(groups[each], e)
		}
		if e.found == nil {
			if e.excluded {
				r.Excluded++
			}
			continue
		}
		r.Compared++
		r.Found = append(r.Found, e.row.Record.Row)
		if len(aspects) == 0 {
			r.Agreed++
		}
		for _, h := range e.Headers {
			if _, sent := header(&e.found.Message, h.Name); !sent {
				added[h.Name] = true
			}
		}
		if e.found.FieldsOnly {
			added[e.BodyField] = true
		}
		for _, h := range e.found.Headers {
			if d.ignores(h.Name) {
				ignored[h.Name] = true
			}
		}
	}
	for each, group := range groups {
		difference := Difference{Kind: each.kind, Header: each.header, Rows: len(group), Fix: a.fix(each, group)}
		difference.setExample(group[0])
		r.Differences = append(r.Differences, difference)
	}
	slices.SortFunc(r.Differences, func(a, b Difference) int {
		return cmp.Or(slices.Index(kindOrder, a.Kind)-slices.Index(kindOrder, b.Kind), strings.Compare(a.Header, b.Header))
	})
	r.AddedHeaders, r.IgnoredHeaders = slices.Sorted(maps.Keys(added)), slices.Sorted(maps.Keys(ignored))
	return r
}

const none = "(none)"

func (d *Difference) setExample(e *expected) {
	d.Row = cmp.Or(e.row.Record.Row, e.row.Record.ID)
	d.Mapping, d.Publisher = e.Target, "(not found)"
	o := e.found
	if o != nil {
		d.Position, d.Publisher = o.Position, o.Target
	}
	switch d.Kind {
	case Unsendable:
		d.Mapping = "(FAILED)"
	case Filtered:
		d.Mapping = "(not sent)"
	case Partition:
		d.Mapping, d.Publisher = strconv.Itoa(int(e.Partition)), strconv.Itoa(int(o.Partition))
	case Key:
		d.Mapping, d.Publisher = excerpts(e.Key, o.Key)
	case Body, BodyBytes:
		d.Mapping, d.Publisher = excerpts(e.Body, o.Body)
	case Header:
		d.Mapping, d.Publisher = excerpts(headerText(&e.Message, d.Header), headerText(&o.Message, d.Header))
	case Missing, Target:
	}
}

// headerText joins the values of a header. It returns nil if the message lacks the header.
func headerText(m *readback.Message, name string) []byte {
	var values []string
	for _, h := range headersNamed(m, name) {
		if h.Null {
			h.Value = "(null)"
		}
		values = append(values, h.Value)
	}
	if values == nil {
		return nil
	}
	return append([]byte{}, strings.Join(values, ", ")...)
}

const excerptBytes = 40

// excerpts shows two values from shortly before their first difference.
func excerpts(a, b []byte) (string, string) {
	start := 0
	for start < min(len(a), len(b)) && a[start] == b[start] {
		start++
	}
	if max(len(a), len(b)) <= excerptBytes {
		start = 0
	}
	start = max(0, start-excerptBytes/3)
	for start > 0 && !utf8.RuneStart(a[start]) {
		start--
	}
	return excerpt(a, start), excerpt(b, start)
}

func excerpt(value []byte, start int) string {
	switch {
	case value == nil:
		return none
	case len(value) == 0:
		return "(empty)"
	}
	end := min(len(value), start+excerptBytes)
	for end < len(value) && end < start+excerptBytes+utf8.UTFMax && !utf8.RuneStart(value[end]) {
		end++
	}
	quoted := strconv.Quote(string(value[start:end]))
	text := strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(quoted[1 : len(quoted)-1])
	if start > 0 {
		text = "..." + text
	}
	if end < len(value) {
		text += "..."
	}
	return text
}
