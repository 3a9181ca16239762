package recurrence

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	cron "github.com/netresearch/go-cron"
)

// The positions of the fields in an expression that has six.
const (
	hourField    = 2
	dayField     = 3
	monthField   = 4
	weekdayField = 5
)

// Portable replaces each step that exceeds its range, as in 0/60, with the first value of that range.
// Spring accepts such steps; the library does not. Any other
// expression is returned unchanged.
func Portable(expression string) string {
	fields := strings.Fields(expression)
	if len(expression) > cron.MaxSpecLength || len(fields) != 5 && len(fields) != 6 {
		return expression
	}
	first := []string{"0", "0", "0", "1", "1", "1"} // Spring's week starts on Monday
	if len(fields) == 5 {
		first = []string{"0", "0", "1", "1", "0"}
	}
	for i, field := range fields {
		items := strings.Split(field, ",")
		for j, item := range items {
			span, step, _ := strings.Cut(item, "/")
			position := i + 6 - len(fields)
			if n, err := strconv.Atoi(step); err != nil || n < 2 || fitsField(item, position) || !fitsField(span+"/1", position) {
				continue
			}
			if items[j], _, _ = strings.Cut(span, "-"); items[j] == "*" || items[j] == "?" {
				items[j] = first[i]
			}
			fields[i] = strings.Join(items, ",")
			expression = strings.Join(fields, " ")
		}
	}
	return expression
}

// fitsField reports whether the library accepts an item at a position.
func fitsField(item string, position int) bool {
	fields := slices.Repeat([]string{"*"}, 6)
	fields[position] = item
	_, err := cron.MustNewParser(cron.Second | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow).Parse(strings.Join(fields, " "))
	return err == nil
}

// Ambiguity describes an expression that means other times in another scheduler.
type Ambiguity struct{ Message, Fix string }

// Ambiguity returns nil unless the rule is valid, has the form of an expression of EventBridge, Quartz
// or Spring, and means other times there.
func (r Rule) Ambiguity() *Ambiguity {
	f := strings.Fields(Portable(r.Cron))
	if _, err := r.Parse(); err != nil || len(f) != 6 {
		return nil
	}
	withWeekdays := func(field string) string { return strings.Join(f[:weekdayField], " ") + " " + field }
	weekdays := f[weekdayField]
	var message, theirs, ours string
	switch {
	case weekdays == "*" && (f[hourField] == "?") != (f[monthField] == "?"): // these are the day fields of EventBridge
		message = "starts with the seconds, whereas EventBridge starts with the minutes and ends with the year"
		theirs, ours = "0 "+strings.Join(f[:monthField], " ")+" "+nameWeekdays(f[monthField]), strings.ReplaceAll(withWeekdays("*"), "?", "*")
	case f[dayField] == "?" && weekdayNumber.MatchString(weekdays): // Quartz requires the question mark
		message = "numbers the weekdays from Monday as 1, whereas Quartz starts with Sunday as 1"
		theirs, ours = withWeekdays(nameWeekdays(weekdays)), strings.Replace(withWeekdays(weekdays), " ? ", " * ", 1)
	case strings.Contains(weekdays, "*/"):
		message = "counts a step of weekdays from Sunday, whereas Spring counts from Monday"
		theirs, ours = withWeekdays(listWeekdays(weekdays, 1)), withWeekdays(listWeekdays(weekdays, 0))
	default:
		return nil
	}
	here, _ := parseExpression(withWeekdays(weekdays)) // Parse has checked it
	if there, err := parseExpression(Portable(theirs)); err != nil || sameTimes(here, there) {
		return nil
	}
	return &Ambiguity{fmt.Sprintf("%q %s", r.Cron, message), fmt.Sprintf("for that meaning, write %q; to keep the current times, write %q", theirs, ours)}
}

// withoutYear translates an expression of Quartz or EventBridge whose last field stands for every year.
func withoutYear(expression string) (translated string, ok bool) {
	f := strings.Fields(strings.TrimSuffix(strings.TrimPrefix(expression, "cron("), ")"))
	if len(f) == 6 { // EventBridge has no seconds
		f = append([]string{"0"}, f...)
	}
	if len(f) != 7 || f[6] != "*" || (f[dayField] == "?") == (f[weekdayField] == "?") {
		return "", false
	}
	translated = strings.Join(f[:weekdayField], " ") + " " + nameWeekdays(f[weekdayField])
	_, err := parseExpression(Portable(translated))
	return translated, err == nil
}

var (
	weekdayNames = []string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"}
	// weekdayNumber does not match a step, or the number after #.
	weekdayNumber = regexp.MustCompile(`(^|[,-])(\d+)`)
	openStep      = regexp.MustCompile(`(^|,)([A-Z]{3})/`)
	starStep      = regexp.MustCompile(`\*/\d+`)
)

// nameWeekdays translates the numbers of Quartz and EventBridge, where 1 is Sunday. Their week ends
// on Saturday. The number 0, which they refuse, makes the result invalid.
func nameWeekdays(field string) string {
	field = weekdayNumber.ReplaceAllStringFunc(field, func(match string) string {
		digits := strings.TrimLeft(match, ",-")
		name := "invalid"
		if n, _ := strconv.Atoi(digits); n >= 1 && n <= len(weekdayNames) {
			name = weekdayNames[n-1]
		}
		return strings.TrimSuffix(match, digits) + name
	})
	return openStep.ReplaceAllString(field, "$1$2-SAT/")
}

// listWeekdays replaces each */n with the names of its days, counted from first. 0 and 7 are Sunday.
func listWeekdays(field string, first int) string {
	return starStep.ReplaceAllStringFunc(field, func(match string) string {
		step, _ := strconv.Atoi(match[2:]) // from 1 to 7 in a valid, portable expression
		var names []string
		for day := first; day <= 7; day += step {
			names = append(names, weekdayNames[day%7])
		}
		return strings.Join(slices.Compact(names), ",")
	})
}

func sameTimes(a, b *cron.SpecSchedule) bool {
	const wildcard = 1 << 63 // the library's mark for a field that is * or ?
	values := func(s *cron.SpecSchedule) [6]uint64 {
		return [6]uint64{s.Second &^ wildcard, s.Minute &^ wildcard, s.Hour &^ wildcard, s.Dom &^ wildcard, s.Month &^ wildcard, s.Dow &^ wildcard}
	}
	return values(a) == values(b) && slices.Equal(a.DomConstraints, b.DomConstraints) && slices.Equal(a.DowConstraints, b.DowConstraints)
}
