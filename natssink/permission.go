package natssink

import (
	"context"
	"errors"
	"sync"
)

// The JetStream API subjects that Check requests.
const (
	accountInfoSubject = "$JS.API.INFO"
	streamNamesSubject = "$JS.API.STREAM.NAMES"
)

var errDenied = errors.New("the user may not send this JetStream request")

// optionalRequests ends requests that the user may not send. The server does not reply
// to them; it reports a permission violation on the connection.
type optionalRequests struct {
	mu      sync.Mutex
	waiting map[*context.CancelCauseFunc]string // the subject of each request
}

// run calls request, which publishes to subject. It returns nil if the server denies that.
func (r *optionalRequests) run(ctx context.Context, subject string, request func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.mu.Lock()
	if r.waiting == nil {
		r.waiting = map[*context.CancelCauseFunc]string{}
	}
	r.waiting[&cancel] = subject
	r.mu.Unlock()

	err := request(ctx)

	r.mu.Lock()
	delete(r.waiting, &cancel)
	r.mu.Unlock()
	if errors.Is(context.Cause(ctx), errDenied) {
		return nil
	}
	return err
}

func (r *optionalRequests) deny(subject string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for cancel, requested := range r.waiting {
		if requested == subject {
			(*cancel)(errDenied)
		}
	}
}
