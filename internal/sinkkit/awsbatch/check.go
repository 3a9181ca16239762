package awsbatch

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/sink"
)

// Description is what is known about a target that does not depend on the event.
type Description struct {
	Name string
	FIFO bool
	// Denied is the error if the credentials may not read the target's attributes. The target may then
	// be missing, and the fields below are unknown.
	Denied error
	// MaxBytes is its MaximumMessageSize.
	MaxBytes int
	// NoSubscriptions means that a topic reports no confirmed subscription.
	NoSubscriptions bool
}

// Describe reads the attributes of the fixed targets, and sends no message. The error covers all
// targets that are known to be unusable.
func (s *Sink) Describe(ctx context.Context) (all []Description, _ error) {
	var errs []error
	for _, name := range s.cfg.Targets.Constants() {
		d, failure := s.describe(ctx, name)
		switch {
		case failure.Err == nil:
			all = append(all, d)
		case failure.Status == sink.NotSent: // the other targets would report the same
			return all, errors.Join(append(errs, failure.Err)...)
		default:
			errs = append(errs, failure.Err)
		}
	}
	return all, errors.Join(errs...)
}

func (s *Sink) describe(parent context.Context, name string) (d Description, failure sink.Result) {
	target, err := s.cfg.resolve(name)
	if err != nil {
		return d, sink.Result{Err: err}
	}
	d = Description{Name: target.Name, FIFO: target.FIFO()}
	ctx, cancel := context.WithTimeout(parent, s.cfg.Timeout)
	defer cancel()
	x := &exchange{Sink: s, target: target}
	// Without the cancellation of parent, its deadline is reported as an unreachable endpoint.
	classify := func(err error) sink.Result { return x.classifyError(context.WithoutCancel(parent), err) }
	if ctx, err = x.begin(ctx); err != nil {
		return d, classify(err)
	}
	attributes, err := s.api.Describe(ctx, x.location)
	if err == nil {
		d.MaxBytes, d.NoSubscriptions = s.maxBytes(attributes), attributes["SubscriptionsConfirmed"] == "0"
		return d, sink.Result{}
	}
	if failure = classify(err); failure.Status == sink.Retry && failure.Class == sink.ClassAuth {
		d.Denied = failure.Err
		return d, sink.Result{}
	}
	return d, failure
}

// Check reports unavailable credentials, and fixed targets that are missing or unreachable.
func (s *Sink) Check(ctx context.Context) error {
	if len(s.cfg.Targets.Constants()) == 0 {
		_, err := s.cfg.Credentials.Retrieve(ctx)
		return err
	}
	_, err := s.Describe(ctx)
	return err
}
