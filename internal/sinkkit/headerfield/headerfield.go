// Package headerfield names and checks the header fields of an event or task. A handler gets the same
// fields from a webhook, a separate worker and an embedded child, so the rules are those of HTTP.
package headerfield

import (
	"fmt"
	"net/textproto"
	"strings"

	"github.com/outrider-dev/outrider/sink"
)

// Each calls add for the fields that describe a message, apart from its content type.
func Each(m *sink.Message, add func(name, value string)) {
	sink.Headers(m, func(name, value string) { add(Name(name), value) })
	if m.Key != "" {
		add("outrider-key", m.Key)
	}
}

// ours are the headers of sink.Headers that HTTP could take for something else.
var ours = map[string]bool{
	"id": true, "type": true, "aggregate_type": true, "aggregate_id": true, "content_type": true, "created_at": true, "sequence": true,
}

// Name returns the field name for a header of sink.Headers. A name that instructs a server or a proxy, or
// that Outrider uses itself, gets a prefix, so that an event cannot set that field.
func Name(name string) string {
	if ours[name] || strings.HasPrefix(name, sink.DeadLetterPrefix) { // Some servers drop a name with an underscore.
		return "outrider-" + strings.ReplaceAll(name, "_", "-")
	}
	low := strings.ToLower(name)
	for _, p := range []string{"outrider-", "webhook-", "ce-", "content-", "proxy-", "sec-", "x-forwarded-", "x-http-method", "accept-", "if-"} {
		if strings.HasPrefix(low, p) {
			return "outrider-" + sink.HeaderPrefix + low
		}
	}
	switch low {
	case "host", "connection", "keep-alive", "transfer-encoding", "te", "trailer", "upgrade", "expect", "authorization", "cookie",
		"user-agent", "accept", "range", "forwarded", "via", "date", "origin", "referer", "max-forwards", "cache-control", "pragma":
		return "outrider-" + sink.HeaderPrefix + low
	}
	return name
}

// Check returns an error if HTTP cannot carry a field.
func Check(name, value string) error {
	if name == "" || strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r >= 0x7f || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
	}) {
		return fmt.Errorf("invalid HTTP header name %q", name)
	}
	if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) || value != strings.Trim(value, " \t") {
		return fmt.Errorf("header %s contains a control character or leading or trailing whitespace", textproto.CanonicalMIMEHeaderKey(name))
	}
	return nil
}

// Escape percent-encodes the bytes that are not printable ASCII, and spaces, quotes and percent signs,
// as the HTTP binding of CloudEvents requires.
func Escape(s string) string {
	var b strings.Builder
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c >= 0x7f || c == '"' || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
