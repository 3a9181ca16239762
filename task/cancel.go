package task

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// ErrCanceled is the context.Cause of a Handler's context after a request to cancel its task. If the
// Handler then returns an error, the task is discarded. If it returns nil, the task is complete.
var ErrCanceled = errors.New("the task was canceled")

// cancelCheck is how often a running task asks its store for such a request.
const cancelCheck = time.Second

// watchCancel cancels the handler's context if that is requested before ctx ends.
func (h *hand) watchCancel(ctx context.Context, cancel context.CancelCauseFunc) {
	from, ok := h.tasks.(store.TaskCanceler)
	if !ok {
		return
	}
	for {
		checking, stop := context.WithTimeout(ctx, storeTimeout)
		requested, _ := from.CancelRequested(checking, h.Task) // after an error, the next check can succeed
		stop()
		if requested {
			h.canceled.Store(true)
			cancel(ErrCanceled)
			return
		}
		if !pause(ctx, cancelCheck) {
			return
		}
	}
}
