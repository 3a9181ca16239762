package httpsink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	probeID      = "probe"
	probeTimeout = 3 * time.Second
)

var (
	// ErrProbeRejected means that a task endpoint recognized the probe, and rejected its signature.
	ErrProbeRejected = errors.New("the endpoint rejects the worker's signature")
	// ErrProbeNotFound means that the response to the probe was 404, a redirect or an HTML page. Either the URL
	// is wrong, or the application routes only POST requests to the endpoint.
	ErrProbeNotFound = errors.New("the probe found no endpoint at the worker's URL")
)

// HandledTypes sends a signed OPTIONS request to the URL of a task, and returns the types for
// which the endpoint has a handler. It waits for at most three seconds. An error other than
// ErrProbeRejected does not show that tasks would fail, because endpoints need not support the probe.
func (s *TaskSink) HandledTypes(ctx context.Context, task *outrider.Record) ([]string, error) {
	body, err := s.probe(ctx, task, "")
	if err != nil {
		return nil, err
	}
	lines := strings.Split(string(body), "\n")
	return lines[:len(lines)-1], nil
}

// probe returns the body of the endpoint's response. subject is the request header Outrider-Probe, or empty.
func (s *TaskSink) probe(ctx context.Context, task *outrider.Record, subject string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(probeTimeout))
	defer cancel()
	req, err := s.probeRequest(ctx, task)
	if err != nil {
		return nil, err
	}
	if subject != "" {
		req.Header.Set("Outrider-Probe", subject)
	}
	resp, err := s.webhook.transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("the probe failed: %.1000s", s.webhook.mask(err.Error()))
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	recognized := resp.Header.Get("Outrider-Probe") == "1"
	switch code := resp.StatusCode; {
	case recognized && code == http.StatusOK:
		body, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxTaskResponse))
		if err != nil {
			return nil, errMalformed
		}
		return body, nil
	case recognized && code == http.StatusUnauthorized:
		return nil, fmt.Errorf("%w%s", ErrProbeRejected, s.webhook.evidence(resp))
	}
	response := taskfail.Response{Status: resp.StatusCode, Page: isPage(resp)}
	response.CORS = response.Succeeded() && resp.Header.Get("Access-Control-Allow-Methods")+resp.Header.Get("Access-Control-Allow-Origin") != ""
	if err = s.probeError(response); !recognized {
		err = taskfail.ResponseError{Response: response, Err: err}
	}
	return nil, err
}

func (s *TaskSink) probeError(r taskfail.Response) error {
	switch {
	case r.Status == http.StatusNotFound, r.Status/100 == 3:
		return fmt.Errorf("%w: status %d", ErrProbeNotFound, r.Status)
	case r.MayRefuseHost(), r.Succeeded() && r.Page && !s.acceptPages:
		return fmt.Errorf("%w: status %d"+cause.HTMLPage, ErrProbeNotFound, r.Status)
	}
	return fmt.Errorf("the endpoint does not recognize the probe: status %d", r.Status)
}

func (s *TaskSink) probeRequest(ctx context.Context, task *outrider.Record) (*http.Request, error) {
	return s.signedOptions(ctx, task, "outrider-probe", probeID)
}

// signedOptions returns an OPTIONS request to the URL of a task. purpose is the first line of the signed text.
func (s *TaskSink) signedOptions(ctx context.Context, task *outrider.Record, purpose, id string) (*http.Request, error) {
	if err := s.webhook.refreshCredentials(ctx); err != nil {
		return nil, err
	}
	to, err := s.webhook.cfg.URLs.To(task)
	if err != nil {
		return nil, err
	}
	u, err := parseURL(to)
	if err != nil {
		return nil, err
	}
	h, credentials, now := http.Header{}, s.webhook.credentials.Load(), strconv.FormatInt(s.webhook.now().Unix(), 10)
	for name, value := range credentials.headers {
		h.Set(name, value)
	}
	h.Set("Webhook-Id", id)
	h.Set("Webhook-Timestamp", now)
	if len(credentials.signers) > 0 { // the first line keeps the signature from being valid for a task
		h.Set("Outrider-Signature", signAll(credentials.signers, []byte(purpose+"\n"+id+"\n"+now+"\n")))
	}
	return (&http.Request{Method: http.MethodOptions, URL: u, Host: u.Host, Header: h}).WithContext(ctx), nil
}
