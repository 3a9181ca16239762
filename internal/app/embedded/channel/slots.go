package channel

import "context"

// slots limits the concurrent calls of one listener. A call needs one of its own slots, or else a spare one.
type slots struct {
	all, own, spare chan struct{}
}

// newSlots takes ListenerConfig.Concurrency and ListenerConfig.Spare.
func newSlots(concurrency int, spare chan struct{}) *slots {
	own := concurrency
	if spare != nil {
		own = 1
	}
	return &slots{all: make(chan struct{}, concurrency), own: make(chan struct{}, own), spare: spare}
}

// acquire waits for a slot, and returns the function that frees it. It returns nil if ctx ends first.
func (s *slots) acquire(ctx context.Context) (release func()) {
	select {
	case s.all <- struct{}{}:
	case <-ctx.Done():
		return nil
	}
	taken := s.ownOrSpare(ctx)
	if taken == nil {
		<-s.all
		return nil
	}
	return func() {
		<-taken
		<-s.all
	}
}

// ownOrSpare prefers an own slot, because other listeners can use the spare ones.
func (s *slots) ownOrSpare(ctx context.Context) chan struct{} {
	select {
	case s.own <- struct{}{}:
		return s.own
	default:
	}
	select {
	case s.own <- struct{}{}:
		return s.own
	case s.spare <- struct{}{}:
		return s.spare
	case <-ctx.Done():
		return nil
	}
}
