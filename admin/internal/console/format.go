package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html/template"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

const (
	clipLength   = 200 // characters of a value in a list
	hexDumpBytes = 1024
	unmeasured   = "–"
)

func formatters() template.FuncMap {
	return template.FuncMap{
		"ago": ago, "clip": clip, "count": count, "duration": duration, "label": label, "payload": payloadText,
		"plural": plural, "receipts": receipts, "sentence": sentence, "tone": tone, "number": humanize.Comma, "term": ops.FilterTerm,
		"error": errorText, "payloadLine": payloadLine, "interruption": cause.Interruption, "span": timeSpan, "found": found, "jobName": jobName,
		"bytes":     func(n int64) string { return humanize.IBytes(uint64(max(n, 0))) },
		"int64":     func(n int) int64 { return int64(n) },
		"list":      func(items ...string) []string { return items },
		"percent":   func(share float64) string { return decimal(share*100) + "%" },
		"processed": func(op ops.Operation) int64 { return op.Events - op.Progress.Remaining() },
		"latency":   func(seconds *float64) string { return measured(seconds, duration) },
		"rate":      func(perSecond *float64) string { return measured(perSecond, rate) },
		"iso":       func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"before":    func(seconds float64) time.Time { return after(-seconds) },
		"after":     after,
		"utc":       func(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") },
	}
}

// errorText also unescapes the JSON bodies that errors quote.
func errorText(message string) string { return words.Unescape(cause.Display(message)) }

// timeSpan is empty if the times are unknown.
func timeSpan(r ops.ArchiveRange) string {
	oldest, errOldest := time.Parse(time.RFC3339, r.Min)
	newest, errNewest := time.Parse(time.RFC3339, r.Max)
	if errOldest != nil || errNewest != nil {
		return ""
	}
	return oldest.UTC().Format(time.DateTime) + " to " + newest.UTC().Format(time.DateTime+" MST")
}

func measured(value *float64, format func(float64) string) string {
	if value == nil {
		return unmeasured
	}
	return format(*value)
}

func decimal(n float64) string {
	switch {
	case n >= 100:
		return humanize.Comma(int64(math.Round(n)))
	case n >= 1:
		return fmt.Sprint(math.Round(n*10) / 10)
	}
	return fmt.Sprint(math.Round(n*1000) / 1000)
}

func rate(perSecond float64) string { return decimal(perSecond) + "/s" }

func count(c store.Count) string {
	if c.Approximate {
		return "~" + humanize.Comma(c.N)
	}
	if c.Estimate {
		return humanize.Comma(c.N) + "+"
	}
	return humanize.Comma(c.N)
}

// found is count for a state of which a bounded count can have missed all rows.
func found(c store.Count) string {
	if c.N == 0 && c.Estimate {
		return "none found"
	}
	return count(c)
}

func plural(n int64, noun string) string { return counted(store.Count{N: n}, noun) }

func counted(c store.Count, noun string) string {
	if c.N != 1 || c.Estimate {
		noun += "s"
	}
	return count(c) + " " + noun
}

// duration formats seconds with at most two units.
func duration(seconds float64) string {
	units := func(major int64, majorUnit string, minor int64, minorUnit string) string {
		return strings.TrimSuffix(fmt.Sprintf("%d%s %d%s", major, majorUnit, minor, minorUnit), " 0"+minorUnit)
	}
	switch s := int64(seconds); {
	case seconds <= 0:
		return "0s"
	case s < 1:
		return decimal(seconds*1000) + "ms"
	case s < 10:
		return decimal(seconds) + "s"
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return units(s/60, "m", s%60, "s")
	case s < 86400:
		return units(s/3600, "h", s/60%60, "m")
	default:
		return units(s/86400, "d", s/3600%24, "h")
	}
}

func after(seconds float64) time.Time {
	return time.Now().Add(time.Duration(seconds * float64(time.Second)))
}

// ago returns a time relative to now, such as "3 min ago" or "in 2 h".
func ago(t time.Time) string {
	since := time.Since(t)
	var text string
	switch s := int64(since.Abs().Round(time.Second).Seconds()); {
	case s == 0:
		return "just now"
	case s < 60:
		text = fmt.Sprint(s, " s")
	case s < 3600:
		text = fmt.Sprint(s/60, " min")
	case s < 86400:
		text = fmt.Sprint(s/3600, " h")
	default:
		text = plural(s/86400, "day")
	}
	if since < 0 {
		return "in " + text
	}
	return text + " ago"
}

func clip(text string) string {
	if short := fmt.Sprintf("%.*s", clipLength, text); len(short) < len(text) {
		return short + "…"
	}
	return text
}

// receipts lists the distinct receipts of a batch. A webhook returns one for each message.
func receipts(all []string) string {
	return clip(strings.Join(slices.Compact(slices.Sorted(slices.Values(all))), ", "))
}

// label turns an identifier such as "awaiting_approval" into words.
func label(name string) string { return sentence(strings.ReplaceAll(strings.ToLower(name), "_", " ")) }

func sentence(text string) string {
	if text == "" || text[0] < 'a' || text[0] > 'z' {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// tone returns the CSS class that colors a state.
func tone(state string) string {
	switch strings.ToLower(state) {
	case "published", "done", "succeeded", "completed", "ok", "on_time", "closed", "active", "held", "safe", "allowed":
		return "good"
	case "failed", "archive_failed", "critical", "late", "failing", "open", "unavailable", "disconnected", "lost", "inactive", "incomplete", "new", "ongoing":
		return "bad"
	case "waiting", "retrying", "cancel requested", "overdue", "blocked", "paused", "pause_unconfirmed", "awaiting_approval", "warning", "ramping", "partial", "unowned", "may_duplicate", "duplicates":
		return "warn"
	case "pending", "publishing", "running", "canary", "released", "info":
		return "info"
	}
	return "neutral"
}

// payloadText indents JSON without reformatting its numbers, and dumps binary data.
func payloadText(p ops.Payload) string {
	if len(p.Binary) > 0 {
		return hex.Dump(p.Binary[:min(len(p.Binary), hexDumpBytes)])
	}
	const maxContainers = 1000 // indentation grows with the square of the depth
	var indented bytes.Buffer
	if strings.Count(p.Text, "[")+strings.Count(p.Text, "{") > maxContainers ||
		json.Indent(&indented, []byte(p.Text), "", "  ") != nil || indented.Len() > 2*ops.PreviewBytes {
		return payloadLine(p)
	}
	return words.Unescape(indented.String())
}

// payloadLine returns text as it is stored, apart from the escapes in JSON, which can be truncated.
func payloadLine(p ops.Payload) string {
	if strings.IndexAny(strings.TrimSpace(p.Text), `{["`) == 0 {
		return words.Unescape(p.Text)
	}
	return p.Text
}
