package errtext

import (
	"strings"
	"testing"
)

func TestSummary(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"":                     "",
		"deferred for 1m30s":   "deferred for 1m30s",
		"deferred for 1s: ann": Masked,
		Erased:                 Erased,
		"no user ann@x.org":    Masked,
		"the endpoint returned 503 Service Unavailable":                   "the endpoint returned 503 Service Unavailable",
		"the endpoint returned 422 Unprocessable Entity: ann timed out":   "the endpoint returned 422 Unprocessable Entity: [masked]",
		"the endpoint returned # Not Found: ann":                          "the endpoint returned # Not Found: [masked]",
		"the endpoint returned 400 No user ann":                           "the endpoint returned 400: [masked]",
		"the endpoint returned ann":                                       Masked,
		"connection lost before the response: EOF":                        "connection lost before the response: [masked]",
		"snoozed: the endpoint returned 429 Too Many Requests":            "the endpoint returned 429 Too Many Requests: [masked]",
		`Post "http://x/ann": dial tcp: connection refused, or timed out`: "connection refused: [masked]",
	} {
		reference := Reference(message)
		if got := Summary(message); got != want || Summary(got) != want || Summary(reference) != want {
			t.Errorf("Summary(%q) = %q, want %q", message, got, want)
		}
		if strings.Contains(reference, "ann") || Reference(reference) != reference || IsReference(reference) != (message != want) {
			t.Errorf("Reference(%q) = %q", message, reference)
		}
	}
	if Reference("no user ann") == Reference("no user bob") {
		t.Error("two messages have the same reference")
	}
}

func TestRemove(t *testing.T) {
	t.Parallel()
	values := []string{"José.Li@example.org", "4111 2222", "422"}
	for message, want := range map[string]string{
		"no mailbox JOSÉ.LI@EXAMPLE.ORG here":                 "no mailbox [masked] here",
		`{"to":"Jos\u00e9.Li\u0040example.org","n":7}`:        `{"to":"[masked]","n":7}`,
		"to=Jos%C3%A9.Li%40exam":                              "to=[masked]",
		"card 41112222 declined":                              "card [masked] declined",
		"the endpoint returned 422 Unprocessable Entity: 422": "the endpoint returned 422 Unprocessable Entity: [masked]",
	} {
		if got := Remove(message, values); got != want {
			t.Errorf("Remove(%q) = %q, want %q", message, got, want)
		}
	}
}
