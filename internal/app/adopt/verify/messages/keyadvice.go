package messages

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
)

// fixKey returns the Fix for the key of a record. It prefers another format to another column,
// because the column also determines the order of delivery.
func (a adviser) fixKey() Fix {
	samples := a.samples(func(o *observed) []byte { return o.Key })
	keyless := !slices.ContainsFunc(samples, func(s sample) bool { return s.value != nil })
	switch {
	case len(samples) == 0:
		return Fix{Key: a.keys.KeyFormat}
	case keyless && a.keys.KeyFormat == "":
		return Fix{Key: "table.unordered", Value: "true", Advice: "the publisher sends no key; also remove table.key"}
	case keyless:
		return Fix{Key: a.keys.KeyFormat, Value: kafkakey.None, Advice: "the publisher sends no key; if the order of events does not matter, set table.unordered instead"}
	case a.keys.KeyFormat == "":
		return a.keyFix(samples)
	}
	for _, format := range kafkakey.Formats {
		if !slices.ContainsFunc(samples, func(s sample) bool { return !sameKey(format)([]byte(s.row.Record.Key), s.value) }) {
			return Fix{Key: a.keys.KeyFormat, Value: format}
		}
	}
	return a.fixKeySource(samples)
}

// fixKeySource looks for the column or JSON member that yields the keys in any format.
func (a adviser) fixKeySource(samples []sample) Fix {
	fix, current := a.keyFix(samples), a.current.Destination[a.keys.KeyFormat]
	for _, format := range slices.Concat([]string{current}, kafkakey.Formats) {
		if _, found := findOrigin(samples, sameKey(format)); !found {
			continue
		}
		fix.Value = a.keySetting(samples, sameKey(format))
		switch format {
		case current:
		case kafkakey.Text: // Row.Columns does not distinguish text from bytes
			fix.addAdvice(a.keys.KeyFormat + " must be text for a text column, and bytes for a binary one")
		default:
			fix.addAdvice("also set " + a.keys.KeyFormat + ": " + format)
		}
		break
	}
	return fix
}

// keyFix returns the Fix for keys that are sent as text.
func (a adviser) keyFix(samples []sample) Fix {
	fix := Fix{Key: "table.key", Value: a.keySetting(samples, sameBytes)}
	if fix.Value == "" && lacksValue(samples) {
		fix.addAdvice("for an event without a key, the expression must return '' and not NULL")
	}
	if !slices.ContainsFunc(samples, func(s sample) bool { return s.row.Record.Key != "" }) {
		fix.addAdvice("also remove table.unordered")
	}
	return fix
}

// keySetting returns the value of table.key. The relay replaces a NULL key with the aggregate ID,
// so an event without a key needs an empty one.
func (a adviser) keySetting(samples []sample, same func(a, b []byte) bool) string {
	if o, found := findOrigin(samples, same); found && lacksValue(samples) {
		return expression("coalesce(" + o.sql(a.dialect, true) + ", '')")
	}
	return a.setting(samples, same)
}

// sameKey returns a function that reports whether a text yields a record's key in a format.
func sameKey(format string) func(text, key []byte) bool {
	return func(text, key []byte) bool {
		converted, err := kafkakey.Append(nil, format, string(text))
		return err == nil && sameBytes(converted, key)
	}
}
