package awsbatch

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"strconv"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/sink"
)

var errOmitted = errors.New("the response has no result for the message")

// request is one batch request and its results.
type request struct {
	backlog *backlog
	entries []*Entry

	// settled are the messages that have a result of their own. refusal is the result of those that
	// remain in entries, if the request failed as a whole.
	settled []settled
	refusal *sink.Result
}

type settled struct {
	index  int
	result sink.Result
}

// exchange is a sequence of requests to one target, with one set of credentials.
type exchange struct {
	*Sink
	target      awstarget.Target
	credentials aws.Credentials
	location    Location
	// mayHaveSent is set once a request with messages has a connection.
	mayHaveSent atomic.Bool
}

type exchangeKey struct{}

// credentialsOfExchange is the provider of the SDK client. The sink retrieves credentials itself, so that
// it can distinguish that failure from others, and check the lease after any wait for them.
func credentialsOfExchange(ctx context.Context) (aws.Credentials, error) {
	credentials, _ := ctx.Value(exchangeKey{}).(*aws.Credentials)
	if credentials == nil {
		return aws.Credentials{}, errors.New("the request has no credentials")
	}
	return *credentials, nil
}

// credentialsError is an error of the credentials provider.
type credentialsError struct{ error }

func (e credentialsError) Unwrap() error { return e.error }

// begin retrieves the credentials and locates the target. It returns the context for further requests.
func (x *exchange) begin(ctx context.Context) (_ context.Context, err error) {
	if x.credentials, err = x.cfg.Credentials.Retrieve(ctx); err != nil {
		return ctx, credentialsError{fmt.Errorf("cannot get AWS credentials: %w", err)}
	}
	ctx = context.WithValue(ctx, exchangeKey{}, &x.credentials)
	x.location.Region = x.target.Region
	x.location.Address, err = x.api.Locate(ctx, x.target)
	return ctx, err
}

// send makes a request and records its results.
func (s *Sink) send(parent context.Context, b *sink.Batch, r *request) {
	ctx, cancel := context.WithTimeout(parent, s.cfg.Timeout)
	defer cancel()
	x := &exchange{Sink: s, target: r.backlog.target}
	ctx, err := x.begin(ctx)
	var outcomes []Outcome
	if err == nil {
		if r.checkLease(b); len(r.entries) == 0 {
			return
		}
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { x.mayHaveSent.Store(true) }}
		outcomes, err = s.api.Send(httptrace.WithClientTrace(ctx, trace), x.location, r.entries)
	}
	if err != nil {
		r.refusal = new(x.classifyError(parent, err))
		if len(r.entries) == 1 {
			x.addSizeLimit(ctx, r.refusal, r.entries[0])
		}
		return
	}
	for n, result := range x.results(outcomes, len(r.entries)) {
		x.addSizeLimit(ctx, &result, r.entries[n])
		r.settled = append(r.settled, settled{r.entries[n].index, result})
	}
}

// checkLease removes the entries that may no longer be sent.
func (r *request) checkLease(b *sink.Batch) {
	r.settled = make([]settled, 0, len(r.entries))
	valid := r.entries[:0]
	for _, e := range r.entries {
		if b.MaySend() {
			valid = append(valid, e)
		} else {
			r.settled = append(r.settled, settled{e.index, sink.LeaseExpired()})
		}
	}
	r.entries = valid
}

// results matches the outcomes to the n entries of a request. An entry is delivered only if the
// response confirms it exactly once.
func (x *exchange) results(outcomes []Outcome, n int) []sink.Result {
	results := make([]sink.Result, n)
	var mentions [MaxEntries]int
	for _, o := range outcomes {
		i, err := strconv.Atoi(o.ID)
		if err != nil || i < 0 || i >= n || !o.Failed && o.MessageID == "" {
			continue
		}
		if mentions[i]++; o.Failed {
			results[i] = x.classifyEntry(o)
		} else {
			results[i] = sink.Result{Status: sink.Delivered, Receipt: x.target.Name + "@" + o.MessageID}
		}
	}
	for i := range results {
		switch {
		case mentions[i] == 0:
			results[i] = sink.Result{Status: sink.Unknown, Class: sink.ClassOther, Err: errOmitted}
		case mentions[i] > 1:
			results[i] = sink.Result{Status: sink.Unknown, Class: sink.ClassOther, Err: errors.New("the response has several results for the message")}
		}
	}
	return results
}

// addSizeLimit adds the sizes to the service's refusal of an oversized message. SNS reports neither.
func (x *exchange) addSizeLimit(ctx context.Context, r *sink.Result, e *Entry) {
	if r.Class != sink.ClassOversize {
		return
	}
	limit := fmt.Sprintf("cannot be read; the default is %d bytes", x.maxBytes(nil))
	switch attributes, err := x.api.Describe(ctx, x.location); {
	case err != nil:
	case attributes["MaximumMessageSize"] == "":
		limit = fmt.Sprintf("is not reported; the default is %d bytes", x.maxBytes(nil))
	default:
		limit = fmt.Sprintf("is %d bytes", x.maxBytes(attributes))
	}
	r.Err = outrider.WithHint(fmt.Errorf("%s, and the MaximumMessageSize of the %s %s: %w", e.describeSize(), x.cfg.Service.Noun(), limit, r.Err),
		"raise MaximumMessageSize, or "+hintOversize)
}

// maxBytes returns the size limit of a target that has these attributes.
func (s *Sink) maxBytes(attributes map[string]string) int {
	if limit, err := strconv.Atoi(attributes["MaximumMessageSize"]); err == nil {
		return limit
	}
	if s.cfg.Service == awstarget.SNS {
		return DefaultTopicBytes
	}
	return MaxMessageBytes
}
