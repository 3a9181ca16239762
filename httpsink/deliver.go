package httpsink

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/headerfield"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/sink"
)

const (
	hintReach     = "check that the URL is correct and reachable from this host"
	hintAuth      = "check the signing secrets and authentication headers that the endpoint requires"
	hintForbidden = "if you trust this address, add its network to the destination's allow setting"
	hintMoved     = "redirects are not followed; if the redirect target is correct, configure it as the URL"
)

// deliver sends one message and tells what became of it. breaker is that of the call. It applies
// if there is only one host, because the relay's breaker then decides about later calls.
func (s *Sink) deliver(ctx context.Context, b *sink.Batch, m *sink.Message, breaker *hostBreaker) sink.Result {
	to, err := m.To, error(nil)
	if to == "" {
		to, err = s.cfg.URLs.To(m.Record)
	}
	var u *url.URL
	if err == nil {
		u, err = parseURL(to)
	}
	if err != nil {
		return sink.Result{Status: sink.Reject, Class: sink.ClassNoTarget, Err: err}
	}
	if err := s.refreshCredentials(ctx); err != nil {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintAuth)}
	}
	h := s.host(u.Host)
	h.requests.Add(1)
	defer h.requests.Add(-1)
	if !s.hasOneHost() {
		breaker = &h.down
	}
	leave, refused := h.enter(ctx, breaker, m, b.Probe)
	if leave == nil {
		return s.placed(h, refused)
	}
	if !b.MaySend() { // enter may have waited
		leave(uncounted)
		return sink.LeaseExpired()
	}
	began := time.Now()
	r := s.call(ctx, m, u)
	leave(r)
	return s.placed(h, h.refusals.reclassify(r, m.Row, to, began, s.hasOneHost))
}

// call makes the request, and reads the answer.
func (s *Sink) call(ctx context.Context, m *sink.Message, u *url.URL) sink.Result {
	var left, responded atomic.Bool
	limited, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	req, err := s.request(httptrace.WithClientTrace(limited, &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { left.Store(true) },
		GotFirstResponseByte: func() { responded.Store(true) },
	}), m, u)
	if err != nil {
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}
	}
	resp, err := s.transport.RoundTrip(req) // a client would follow redirects, and copy all headers for that
	if err != nil && responded.Load() && limited.Err() == nil {
		// The endpoint is reachable, so this counts like a 500. The client's error
		// quotes the response, which may contain secrets.
		return sink.Result{Status: sink.Retry, Class: sink.ClassRefused, MayHaveArrived: true, Err: fmt.Errorf("%w: %.1000s", errMalformed, s.mask(err.Error()))}
	}
	if err != nil {
		return failed(ctx, err, left.Load())
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	return s.verdict(resp)
}

var errMalformed = errors.New("the endpoint sent a malformed or incomplete HTTP response")

// usualHeaders is enough for a task without custom headers.
const usualHeaders = 20

// request makes the request of a message.
func (s *Sink) request(ctx context.Context, m *sink.Message, u *url.URL) (*http.Request, error) {
	body, kind := bytes.Clone(m.Payload), m.ContentType // the client may hold it for longer than the call lasts
	h, values := make(http.Header, usualHeaders), make([]string, 0, usualHeaders)
	var err error
	add := func(name, value string) {
		if bad := headerfield.Check(name, value); bad != nil {
			err = bad
		}
		if earlier, repeated := h[name]; repeated { // HTTP takes names that differ by case for one
			h[name] = append(earlier, value)
			return
		}
		values = append(values, value)
		h[name] = slices.Clip(values[len(values)-1:])
	}
	if s.cfg.Format != Webhook {
		if err := sink.CheckCloudEvent(m); err != nil {
			return nil, err
		}
		sink.TraceHeaders(m, func(name, value string) {
			if headerfield.Check(name, value) == nil { // the attribute can carry any value
				add(name, value)
			}
		})
	}
	switch s.cfg.Format {
	case CloudEvent:
		sink.CloudEvent(m, s.cfg.Source, func(name, value string) {
			if name != "datacontenttype" {
				add("ce-"+name, headerfield.Escape(value))
			}
		})
	case CloudEventJSON:
		kind = sink.CloudEventsJSON
		body = sink.CloudEventJSON(m, s.cfg.Source)
	default:
		headerfield.Each(m, add)
	}
	if kind != "" {
		add("content-type", kind)
	}
	credentials := s.credentials.Load()
	for name, value := range credentials.headers {
		maps.DeleteFunc(h, func(other string, _ []string) bool { return strings.EqualFold(other, name) }) // an event does not speak for the sink
		add(name, value)
	}
	now := strconv.FormatInt(s.now().Unix(), 10)
	add("webhook-id", m.ID)
	add("webhook-timestamp", now)
	if len(credentials.signers) > 0 {
		add("webhook-signature", sign(credentials.signers, m.ID, now, body))
	}
	if err != nil {
		return nil, err
	}
	read := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	req := &http.Request{Method: http.MethodPost, URL: u, Host: u.Host, Header: h, ContentLength: int64(len(body)), GetBody: read}
	if req.Body = http.NoBody; len(body) > 0 {
		req.Body, _ = read() // it never fails
	}
	return req.WithContext(ctx), nil
}

// failed is the answer to a request without one. left: something of it may have.
func failed(ctx context.Context, err error, left bool) sink.Result {
	switch {
	case errors.Is(err, errForbidden):
		return sink.Result{Status: sink.Retry, Class: sink.ClassAuth, Err: outrider.WithHint(err, hintForbidden)}
	case ctx.Err() != nil && left:
		return sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errCut}
	case ctx.Err() != nil:
		return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errStopped}
	case !left:
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(err, cmp.Or(outrider.Hint(err), certificateHint(err), hintReach))}
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded):
		return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: err}
	}
	if hint := certificateHint(err); hint != "" { // with TLS 1.3, a server rejects the client after the handshake
		err = outrider.WithHint(err, hint)
	}
	return sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable, Err: fmt.Errorf(cause.ConnectionLost+": %w", err)}
}

// proxyErrors are the statuses with which a proxy reports that it has no response from the endpoint.
var proxyErrors = []int{http.StatusBadGateway, http.StatusGatewayTimeout, 520, 521, 522, 523, 524, 525, 526, 530}

// verdict sorts an answer.
func (s *Sink) verdict(resp *http.Response) sink.Result {
	code := resp.StatusCode
	if code >= 200 && code < 300 && s.accepts(resp) {
		if !s.expectsPages() && isPage(resp) {
			return s.rejectPage(resp)
		}
		_, _ = io.CopyN(io.Discard, resp.Body, 4<<10) // so that the connection can be used again
		return sink.Result{Status: sink.Delivered, Receipt: strconv.Itoa(code)}
	}
	r := sink.Result{Status: sink.Reject, Class: sink.ClassRefused, MayHaveArrived: code < 300 || code == http.StatusRequestTimeout || code >= 500}
	hint := ""
	switch {
	case code < 300:
		r.Status, r.Class, hint = sink.Retry, sink.ClassNoTarget, "check the URL and the success and answer_type settings"
	case code == http.StatusGone:
		r.Class = sink.ClassNoTarget
	case code == http.StatusNotFound:
		r.Status, r.Class, hint = sink.Retry, sink.ClassNoTarget, hintReach
	case code < 400:
		r.Status, r.Class, hint = sink.Retry, sink.ClassNoTarget, hintMoved
	case code == http.StatusUnauthorized, code == http.StatusForbidden, code == http.StatusProxyAuthRequired:
		r.Status, r.Class, hint = sink.Retry, sink.ClassAuth, hintAuth
	case code == http.StatusRequestEntityTooLarge:
		r.Class = sink.ClassOversize
	case code == http.StatusTooManyRequests, code == http.StatusServiceUnavailable:
		r.Status, r.Class, r.RetryAfter = sink.Retry, sink.ClassThrottled, backoff.RetryAfter(resp.Header.Get("Retry-After"), s.now())
	case slices.Contains(proxyErrors, code): // what stands behind it may have got the message
		r.Status, r.Class = sink.Unknown, sink.ClassTimeout
	case code == http.StatusRequestTimeout, code == http.StatusTooEarly, code >= 500:
		r.Status = sink.Retry
	}
	r.Err = fmt.Errorf(cause.HTTPStatus+"%s%s", resp.Status, s.evidence(resp))
	if hint != "" {
		r.Err = outrider.WithHint(r.Err, hint)
	}
	return r
}

// accepts reports whether an answer says that the message has arrived.
func (s *Sink) accepts(resp *http.Response) bool {
	if len(s.cfg.Success) > 0 && !slices.Contains(s.cfg.Success, resp.StatusCode) {
		return false
	}
	if s.cfg.AnswerType == "" || resp.StatusCode == http.StatusNoContent {
		return true
	}
	kind, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	return err == nil && strings.EqualFold(kind, s.cfg.AnswerType)
}

// kept is how much of an answer is kept.
const kept = 1 << 10

// valuesOf finds the values of headers in an answer, however that is written; nil: there is none.
func valuesOf(headers map[string]string) *regexp.Regexp {
	var forms []string
	for _, value := range headers {
		_, token, _ := strings.Cut(value, " ") // Bearer
		for _, v := range []string{value, token} {
			if len(v) > 5 {
				forms = append(forms, strings.ReplaceAll(regexp.QuoteMeta(v), "/", `\\?/`))
			}
		}
	}
	if len(forms) == 0 {
		return nil
	}
	return regexp.MustCompile("(?i)" + strings.Join(forms, "|"))
}

// mask removes secrets from response text that will be stored or logged.
func (s *Sink) mask(text string) string {
	for _, echo := range s.credentials.Load().echoes {
		if echo != nil {
			text = echo.ReplaceAllString(text, "***")
		}
	}
	return redact.Text(text)
}

// evidence is what an answer says beside its status, in one line.
func (s *Sink) evidence(resp *http.Response) string {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, kept))
	traceback := cause.IsTraceback(body)
	if traceback {
		rest, _ := io.ReadAll(io.LimitReader(resp.Body, maxTraceback))
		body = append(body, rest...)
	}
	text := strings.TrimSpace(strings.ReplaceAll(strings.ToValidUTF8(string(body), "?"), "\r", ""))
	if !s.keepsLines {
		text = strings.Join(strings.Fields(text), " ")
	}
	text = s.mask(text)
	if to := resp.Header.Get("Location"); to != "" {
		if u, err := url.Parse(to); err == nil {
			u.RawQuery = "" // it may hold a secret
			text = strings.TrimSpace("to " + u.Redacted() + " " + text)
		}
	}
	if text == "" {
		return ""
	}
	if resp.Request != nil { // a 404 or a redirect often repeats the path, which can be a secret
		text = redact.WebhookReplacer(resp.Request.URL.String()).Replace(text)
	}
	if traceback {
		text = cause.OmitMiddle(text, keptOfTraceback)
	}
	return ": " + text
}

// A Python traceback ends with its exception. It is read up to maxTraceback bytes, and shortened
// so that a store keeps its end.
const maxTraceback, keptOfTraceback = 64 << 10, 900
