package relay

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Strings from a sink are stored in the database. One that the database rejects would
// block its settlement, and all later ones, forever.

// maxReceipt limits the stored length of a receipt, in bytes.
const maxReceipt = 400

// sanitize returns valid UTF-8 without NULs, of at most limit bytes.
func sanitize(s string, limit int) string {
	if len(s) <= limit && !strings.Contains(s, "\x00") && utf8.ValidString(s) {
		return s
	}
	s = s[:min(len(s), limit+utf8.UTFMax)] // a split character is removed below
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
	if len(s) <= limit {
		return s
	}
	n := limit
	for !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// isClass reports whether a class is one of package sink's.
func isClass(c sink.Class) bool {
	switch c {
	case sink.ClassNone, sink.ClassUnreachable, sink.ClassTimeout, sink.ClassThrottled, sink.ClassAuth,
		sink.ClassNoTarget, sink.ClassOversize, sink.ClassInvalid, sink.ClassRefused, sink.ClassHeld,
		sink.ClassWorkerDied, sink.ClassExpired, sink.ClassStopped, sink.ClassSchema, sink.ClassOther:
		return true
	}
	return false
}

// maxClass limits the length of an unknown class in an error message.
const maxClass = 100

// withKnownClass replaces an unknown class, which would create a new metric series, with
// ClassOther. The error keeps the original.
func withKnownClass(r sink.Result) (_ sink.Result, ok bool) {
	if isClass(r.Class) {
		return r, true
	}
	original := sanitize(string(r.Class), maxClass)
	r.Class = sink.ClassOther
	if r.Err == nil {
		r.Err = fmt.Errorf("unknown error class %q", original)
	} else {
		r.Err = fmt.Errorf("unknown error class %q: %w", original, r.Err)
	}
	return r, false
}

// errorText returns an error message that can be stored.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return sanitize(err.Error(), store.MaxMessage)
}
