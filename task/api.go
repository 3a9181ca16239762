package task

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
)

const (
	maxAPIBody    = 64 << 20
	maxAPIMessage = 500 // characters of a body
)

// holdingStatuses mean that an API has not worked on a request, because of the account, a limit or an outage.
var holdingStatuses = []int{401, 402, 403, 407, 429, 502, 503, 521, 522, 523, 525, 526, 529, 530}

// accountProblems are what AI providers put in the body if they report such a problem with status 400.
var accountProblems = []string{"API usage limits", "credit balance is too low", "API_KEY_INVALID", "billing_hard_limit_reached", "billing_not_active"}

// requestRefusals has the words with which an API refuses one request, under a status that otherwise concerns the account:
// Stripe's declined card, and an input that OpenRouter's moderation has flagged.
var requestRefusals = map[int]string{http.StatusPaymentRequired: "card_error", http.StatusForbidden: "flagged_input"}

// urlQuery matches the query of a URL that a body quotes. It can contain a key, and the error is stored.
var urlQuery = regexp.MustCompile(`(/[^\s?"]*)\?[^\s"]+`)

// APIOutcome returns a handler's error for an API's response, or nil for a 2xx status. A limit, an outage
// or a problem with the account is a HoldType, with the delay of Retry-After. A declined card or a flagged
// input is a Reject. Any other 402 or 403 is a HoldType that uses an attempt if other tasks of the type complete
// meanwhile. Any other response uses an attempt, because the call may have been paid. header can be nil.
func APIOutcome(status int, header http.Header, body []byte) error {
	if status/100 == 2 {
		return nil
	}
	err := fmt.Errorf("the API answered %d", status)
	if len(body) > 0 {
		err = fmt.Errorf("%w: %s", err, urlQuery.ReplaceAllString(fmt.Sprintf("%.*s", maxAPIMessage, body), "$1"))
	}
	mentions := func(problem string) bool { return bytes.Contains(body, []byte(problem)) }
	refusal, ambiguous := requestRefusals[status]
	ofAccount := slices.ContainsFunc(accountProblems, mentions)
	switch {
	case ambiguous && mentions(refusal):
		return Reject(err)
	case slices.Contains(holdingStatuses, status), status == http.StatusBadRequest && ofAccount:
		hold := taskfail.Of(HoldType(err, ParseRetryAfter(header.Get("Retry-After"))))
		hold.Ambiguous = ambiguous && !ofAccount && !mentions("rate limit") // GitHub reports that with 403
		return hold
	}
	return err
}

// CallAPI sends a request, reads up to 64 MiB of its response, and returns the error of APIOutcome. A failure
// before the client has a connection, such as one of DNS, a proxy or the TLS handshake, is also a HoldType.
// Any later one uses an attempt. If client is nil, CallAPI uses http.DefaultClient.
//
// Unlike client.Do, it does not repeat a POST request with an Idempotency-Key after a lost connection.
// Such a repetition could be paid twice, and would bypass the worker's limits.
func CallAPI(client *http.Client, req *http.Request) (status int, header http.Header, body []byte, err error) {
	var connecting, connected atomic.Bool // a transport of the caller's own may report neither
	req = req.Clone(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		GetConn: func(string) { connecting.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}))
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} { // net/http looks only for these spellings
		if values, ok := req.Header[name]; ok {
			delete(req.Header, name)
			req.Header[strings.ToLower(name)] = values
		}
	}
	res, err := cmp.Or(client, http.DefaultClient).Do(req)
	if withURL, ok := errors.AsType[*url.Error](err); ok { // the URL can contain a key
		err = withURL.Err
	}
	if err != nil && connecting.Load() && !connected.Load() && req.Context().Err() == nil {
		return 0, nil, nil, HoldType(fmt.Errorf("the API is unreachable: %w", err), 0)
	} else if err != nil {
		return 0, nil, nil, fmt.Errorf("the call of the API failed: %w", err)
	}
	defer res.Body.Close() //nolint:errcheck // it was only read
	if body, err = io.ReadAll(http.MaxBytesReader(nil, res.Body, maxAPIBody)); err != nil {
		err = fmt.Errorf("read the API's response: %w", err)
	}
	return res.StatusCode, res.Header, body, cmp.Or(APIOutcome(res.StatusCode, res.Header, body), err)
}
