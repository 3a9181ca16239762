package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// publishName matches names and status values that refer to publishing. Others, such as
// "completed" and "delivered", describe an order as well as they describe an event.
var publishName = regexp.MustCompile(`outbox|publi|relay|sent|send|processed`)

// inferMarker maps the columns that mark a row as delivered. Unlike other written roles they
// cannot be omitted, because delivered rows would be sent again. If the evidence is ambiguous,
// the line is left empty, which makes the configuration invalid until the user completes it.
func (l *look) inferMarker(lib library) {
	statuses, times := l.findDelivered()
	if len(statuses) == 0 {
		l.inferTimeMarker(times)
		return
	}
	statuses = prefer(statuses, func(c rowstore.Column) bool { return strings.Contains(plain(c.Name), "outbox") })
	statuses = prefer(statuses, l.hasPublishValues)
	start := len(l.Lines)
	l.inferWords(&statuses[0], lib, times)
	if doubt := l.statusDoubt(statuses, times); doubt != "" && lib.status == nil {
		i := slices.IndexFunc(l.Lines, func(x Line) bool { return x.Key == "  column" })
		l.Lines[i] = l.askForMarker("  column", doubt)
		return
	}
	for _, c := range times {
		reason := l.applicationData("published_at", c)
		if reason == "" {
			reason = l.missingEvidence("published_at", c)
		}
		if reason == "" {
			l.Lines = slices.Insert(l.Lines, start, l.mapPublishedAt(c))
			return
		}
		l.omit("published_at", c.Name, reason)
	}
}

// inferTimeMarker maps the delivery time of a table that has no status column.
func (l *look) inferTimeMarker(times []rowstore.Column) {
	if len(times) == 0 {
		return
	}
	times = prefer(times, func(c rowstore.Column) bool { return l.notDeliveryTime(c) == "" })
	times = prefer(times, func(c rowstore.Column) bool {
		return slices.ContainsFunc(l.indexes, func(x index) bool { return takes(x.where, c.Name, "null") })
	})
	switch reason := l.notDeliveryTime(times[0]); {
	case reason != "":
		l.Lines = append(l.Lines, l.askForMarker("published_at", times[0].Name+" does not appear to record delivery: "+reason))
	case len(times) > 1:
		l.Lines = append(l.Lines, l.askForMarker("published_at", alternatives(times)+" could record delivery"))
	default:
		l.Lines = append(l.Lines, l.mapPublishedAt(times[0]))
	}
}

func (l *look) mapPublishedAt(c rowstore.Column) Line {
	l.Table.PublishedAt = c.Name
	return Line{Key: "published_at", Value: c.Name, Why: "the relay writes the delivery time"}
}

func (l *look) askForMarker(key, doubt string) Line {
	l.ambiguous = true
	l.found("ambiguous-state", "cannot determine which column marks an event as delivered", doubt,
		"set status.column or published_at to the column that your publisher updates; if it updates none, remove both status and published_at")
	return Line{Key: key, Why: required + doubt}
}

// statusDoubt returns why the first candidate may be the status of the aggregate, or "".
func (l *look) statusDoubt(statuses, times []rowstore.Column) string {
	if len(statuses) > 1 {
		return alternatives(statuses) + " could hold the delivery status"
	}
	status := statuses[0]
	if publishName.MatchString(plain(status.Name)) || l.hasPublishValues(status) {
		return ""
	}
	doubt := ""
	delivered := l.deliveredRows()
	for _, c := range times {
		if l.notDeliveryTime(c) != "" {
			continue
		}
		if l.unattempted(l.pendingRows()).countSet(c.Name) == 0 && delivered.countSet(c.Name) == len(delivered) {
			return ""
		}
		doubt = status.Name + " and " + c.Name + " disagree about which rows were delivered"
	}
	return doubt
}

func (l *look) hasPublishValues(c rowstore.Column) bool {
	publishes := func(value string) bool { return stateOf(value) != "" && publishName.MatchString(plain(value)) }
	for value := range l.sampled.groupBy(c.Name) {
		if publishes(value) {
			return true
		}
	}
	return slices.ContainsFunc(slices.Concat(c.Words, l.checkWords(c.Name)), publishes)
}

// notDeliveryTime returns why a time column cannot record delivery, or "".
func (l *look) notDeliveryTime(c rowstore.Column) string {
	switch {
	case !c.Null:
		return "it is NOT NULL, so it is set on insert"
	case c.Touched || now.MatchString(l.defaultOf(c.Name)):
		return "the database sets it automatically"
	case publishName.MatchString(plain(c.Name)):
		return ""
	}
	earlier := l.sampled.where(func(r sampleRow) bool {
		at, ok := r.seconds(c.Name)
		created, _ := r.seconds(l.Table.CreatedAt)
		return ok && at < created
	})
	if 2*len(earlier) > l.sampled.countSet(c.Name) {
		return "it is usually earlier than " + l.Table.CreatedAt
	}
	return ""
}

// prefer returns the columns that match, or all of them if none does.
func prefer(columns []rowstore.Column, match func(rowstore.Column) bool) []rowstore.Column {
	if kept := slices.DeleteFunc(slices.Clone(columns), func(c rowstore.Column) bool { return !match(c) }); len(kept) > 0 {
		return kept
	}
	return columns
}

func alternatives(columns []rowstore.Column) string {
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return strings.Join(names, " or ")
}
