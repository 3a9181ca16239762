package redact

import (
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

const webhookMask = "[redacted]"

var (
	// httpURL has groups for the origin, the path, and the query or fragment.
	httpURL = regexp.MustCompile(`(?is)^((?:https?://|\{)[^/?#]*)([^?#]*)(.*)`)
	// plainSegment matches lowercase words, template fields, and names such as v1 and s3. Any other segment may be a token.
	plainSegment = regexp.MustCompile(`^(?:(?:[a-z]{1,16}|[a-z]{1,2}\d{1,2}|\{[^{}]*\})(?:[._-]|$))*$`)
	anyField     = regexp.MustCompile(`\{[^{}]*\}`)
)

// Webhook removes what may authorize requests from an HTTP URL or its template: the query, and
// the segments of the path that may be a token, as those of a chat webhook are.
func Webhook(s string) string {
	parts := httpURL.FindStringSubmatch(URL(s))
	if parts == nil {
		return URL(s)
	}
	path := strings.Split(parts[2], "/")
	for i, segment := range path {
		if !plainSegment.MatchString(segment) {
			path[i] = webhookMask
		}
	}
	if parts[3] != "" {
		parts[3] = parts[3][:1] + webhookMask
	}
	return parts[1] + strings.Join(path, "/") + parts[3]
}

// minPiece is the length from which a part of a URL is unlikely to occur in a message by chance.
const minPiece = 8

// WebhookReplacer returns a replacer that applies Webhook wherever a message quotes one of the URLs.
// In a URL that was rendered from one of them, it removes the same text, and keeps the values of the fields.
func WebhookReplacer(urls ...string) *strings.Replacer {
	var pairs [][2]string
	for _, s := range urls {
		for _, quoted := range []string{s, URL(s), strings.Trim(strconv.Quote(s), `"`)} {
			parts := httpURL.FindStringSubmatch(quoted)
			if parts == nil || Webhook(s) == s {
				continue
			}
			pairs = append(pairs, [2]string{quoted, Webhook(s)})
			hidden := []string{parts[3]}
			for segment := range strings.SplitSeq(parts[2], "/") {
				if !plainSegment.MatchString(segment) {
					hidden = append(hidden, "/"+segment)
				}
			}
			for _, piece := range anyField.Split(strings.Join(hidden, "{}"), -1) {
				if len(piece) >= minPiece {
					pairs = append(pairs, [2]string{piece, piece[:1] + webhookMask}, [2]string{url.QueryEscape(piece), url.QueryEscape(piece[:1]) + webhookMask})
				}
			}
		}
	}
	return longestFirst(pairs)
}
