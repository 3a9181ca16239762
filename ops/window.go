package ops

import (
	"fmt"
	"strings"
	"time"
)

// Window is a weekly period of local time. It follows the wall clock: when daylight
// saving time changes, a repeated hour counts twice and a skipped hour not at all.
type Window struct {
	days     [7]bool // on which the window starts, by time.Weekday
	from, to int     // minutes after midnight
	zone     *time.Location
}

// ParseWindow returns the window that starts at from on each of the days and ends
// just before to, which is on the next day if it is earlier than from.
//
// A day is a name such as "mon" or "Monday", or a range such as "mon-fri". No days
// means every day. Times are "HH:MM", and to can be "24:00". The zone is an IANA
// name such as "Europe/Berlin" or "UTC". Errors wrap ErrPolicy.
func ParseWindow(days []string, from, to, zone string) (Window, error) {
	w := Window{to: 24 * 60}
	var err error
	if w.days, err = parseDays(days); err != nil {
		return Window{}, err
	}
	if w.from, err = parseMinute(from); err != nil {
		return Window{}, err
	}
	if to != "24:00" {
		if w.to, err = parseMinute(to); err != nil {
			return Window{}, err
		}
	}
	if w.from == w.to {
		return Window{}, fmt.Errorf("%w: the window starts and ends at %s; for a whole day, use 00:00 to 24:00", ErrPolicy, from)
	}
	// The local zone can differ between the processes that share a job.
	if w.zone, err = time.LoadLocation(zone); err != nil || zone == "" || zone == "Local" {
		return Window{}, fmt.Errorf("%w: unknown time zone %q; use an IANA name such as Europe/Berlin or UTC", ErrPolicy, zone)
	}
	return w, nil
}

func parseMinute(s string) (int, error) {
	t, err := time.Parse("15:04", s)
	if err != nil {
		return 0, fmt.Errorf("%w: %q is not a time of day; use HH:MM, such as 18:30", ErrPolicy, s)
	}
	return t.Hour()*60 + t.Minute(), nil
}

func parseDays(ranges []string) (days [7]bool, err error) {
	if len(ranges) == 0 {
		ranges = []string{"mon-sun"}
	}
	for _, r := range ranges {
		from, to, isRange := strings.Cut(r, "-")
		if !isRange {
			to = from
		}
		first, last := weekday(from), weekday(to)
		if first < 0 || last < 0 {
			return days, fmt.Errorf("%w: %q is not a day of the week; use a name such as sat or a range such as mon-fri", ErrPolicy, r)
		}
		for d := first; d != last; d = (d + 1) % 7 {
			days[d] = true
		}
		days[last] = true
	}
	return days, nil
}

// weekday returns -1 for an unknown name.
func weekday(name string) time.Weekday {
	for d := time.Sunday; d <= time.Saturday; d++ {
		if strings.EqualFold(name, d.String()) || strings.EqualFold(name, d.String()[:3]) {
			return d
		}
	}
	return -1
}

// Contains reports whether t is in the window.
func (w Window) Contains(t time.Time) bool {
	if w.zone == nil {
		return false
	}
	t = t.In(w.zone)
	minute, today, yesterday := t.Hour()*60+t.Minute(), t.Weekday(), (t.Weekday()+6)%7
	if w.from < w.to {
		return w.days[today] && w.from <= minute && minute < w.to
	}
	return w.days[today] && minute >= w.from || w.days[yesterday] && minute < w.to
}

// checkBlackouts returns ErrBlackout if t is in one of the windows.
func checkBlackouts(windows []Window, t time.Time) error {
	for _, w := range windows {
		if w.Contains(t) {
			return fmt.Errorf("%w (%02d:%02d to %02d:%02d, %s)", ErrBlackout, w.from/60, w.from%60, w.to/60, w.to%60, w.zone)
		}
	}
	return nil
}

// String returns a description such as "Mon,Tue 09:00-18:00 UTC".
func (w Window) String() string {
	var days []string
	for i := range time.Weekday(7) {
		if day := (time.Monday + i) % 7; w.days[day] {
			days = append(days, day.String()[:3])
		}
	}
	if len(days) == 7 {
		days = []string{"daily"}
	}
	return fmt.Sprintf("%s %02d:%02d-%02d:%02d %s", strings.Join(days, ","), w.from/60, w.from%60, w.to/60, w.to%60, w.zone)
}
