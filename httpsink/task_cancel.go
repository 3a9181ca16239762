package httpsink

import (
	"context"
	"fmt"
	"net/http"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// Cancel asks the endpoint to stop the handler of a task, with a signed OPTIONS request. It returns nil
// if the endpoint has signaled that handler, and waits for at most three seconds. Behind a load
// balancer, the request can reach a process that is not running the task.
func (s *TaskSink) Cancel(ctx context.Context, task *outrider.Record) error {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(probeTimeout))
	defer cancel()
	req, err := s.signedOptions(ctx, task, "outrider-cancel", task.ID)
	if err != nil {
		return err
	}
	req.Header.Set("Outrider-Cancel", "1")
	resp, err := s.webhook.transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("the request to cancel failed: %.1000s", s.webhook.mask(err.Error()))
	}
	defer resp.Body.Close() //nolint:errcheck // it has no content
	if resp.StatusCode != http.StatusNoContent {
		return fmt.Errorf("the endpoint did not accept the request to cancel: status %d", resp.StatusCode)
	}
	return nil
}
