package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/api"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// ErrUnauthenticated matches the error of a request with a missing or invalid token.
var ErrUnauthenticated = web.ErrUnauthenticated

// ClientConfig configures a Client.
type ClientConfig struct {
	// URL is the console's address, including any prefix. Required.
	URL string
	// Token is a token from access.NewToken, or a JWT. Default: none.
	Token string
	// Source selects a source. It is required if the server has several.
	Source string
	// Tasks selects the source's tasks instead of its events.
	Tasks bool
	// Transport sends the requests. Default: http.DefaultTransport.
	Transport http.RoundTripper
}

// Client calls the methods of an ops.Service through the API. Its errors match the same
// kinds, such as ops.ErrNotFound. Actor arguments are ignored, because the server records
// the token's principal. A Client is safe for concurrent use and follows no redirects.
type Client struct{ remote api.Remote }

// NewClient returns a Client. It performs no I/O.
func NewClient(c ClientConfig) (*Client, error) {
	u, err := url.Parse(strings.TrimSpace(c.URL))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		return nil, outrider.WithHint(errors.New("the server's URL is not valid"),
			"use https://host[:port][/prefix] or http://host[:port][/prefix], without credentials or a query")
	}
	token := strings.TrimSpace(strings.TrimPrefix(c.Token, "\uFEFF"))
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, errors.New("the token must be one word of ASCII text")
	}
	return &Client{api.Remote{
		Table: api.Table{Source: c.Source, Tasks: c.Tasks}, Token: token,
		URL: strings.TrimSuffix(strings.TrimRight(u.String(), "/"), api.Root),
		HTTP: &http.Client{
			Transport: c.Transport, Timeout: longTimeout + 10*time.Second,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}}, nil
}

// ServerInfo describes a server and the client's identity there.
type ServerInfo struct {
	Version   string           `json:"version"`
	Sources   []string         `json:"sources"`
	Principal access.Principal `json:"principal"`
}

// Info describes the server. It works while the databases are down.
func (c *Client) Info(ctx context.Context) (ServerInfo, error) {
	info, err := api.Info.Call(ctx, c.remote, api.None{})
	return ServerInfo(info), err
}

// Reload makes the server reload its configuration. After an error, the previous one stays in use.
func (c *Client) Reload(ctx context.Context) error {
	_, err := api.Reload.Call(ctx, c.remote, api.None{})
	return err
}

// Status calls [ops.Queries.Status].
func (c *Client) Status(ctx context.Context, _ ops.StatusRequest) (ops.SourceStatus, error) {
	report, err := api.Status.Call(ctx, c.remote, api.None{})
	if err != nil || len(report.Sources) != 1 {
		return ops.SourceStatus{}, cmp.Or[error](err, web.NewProblem(http.StatusBadRequest, "the server has several sources; select one", ""))
	}
	return report.Sources[0], nil
}

// Overview is like [ops.Service.Overview]. It sends one request for each report.
func (c *Client) Overview(ctx context.Context) (o ops.Overview, err error) {
	if o.Status, err = c.Status(ctx, ops.StatusRequest{}); err != nil {
		return o, err
	}
	var slaErr, breakersErr, pausesErr error
	o.SLA, slaErr = c.SLA(ctx)
	o.Breakers, breakersErr = c.Breakers(ctx)
	o.Pauses, pausesErr = c.PausedDestinations(ctx)
	o.Causes, o.CausesErr = c.Causes(ctx, ops.CausesRequest{})
	unfinished, operationsErr := c.ListOperations(ctx, ops.ListOperationsRequest{Unfinished: true})
	if o.NoOpsTables = errors.Is(operationsErr, ops.ErrNoOpsTables); o.NoOpsTables {
		operationsErr = nil
	}
	o.Operations, o.ReportErr = unfinished.Operations, errors.Join(slaErr, breakersErr, pausesErr, operationsErr)
	if request, ok := o.FailuresRequest(); ok {
		o.Failures, _ = c.Failures(ctx, request) // the status has their number
	}
	return o, nil
}

// Lookup is like [ops.Service.Lookup], but returns the events as Event does.
func (c *Client) Lookup(ctx context.Context, id string) ([]ops.EventDetail, error) {
	found, err := c.Event(ctx, ops.EventRequest{ID: id, Full: true})
	if errors.Is(err, ops.ErrNotFound) {
		_, err = c.Status(ctx, ops.StatusRequest{}) // a missing source is an error, but a missing event is not
	}
	return found.Events, err
}

// Retry calls [ops.Service.Retry].
func (c *Client) Retry(ctx context.Context, _ ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
	return withPartialChange(api.Retry.Call(ctx, c.remote, r))
}

// Skip calls [ops.Service.Skip].
func (c *Client) Skip(ctx context.Context, _ ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
	return withPartialChange(api.Skip.Call(ctx, c.remote, r))
}

func withPartialChange(result ops.ChangeResult, err error) (ops.ChangeResult, error) {
	if problem, ok := errors.AsType[*web.Problem](err); ok {
		result.Changed = problem.Changed
	}
	return result, err
}
