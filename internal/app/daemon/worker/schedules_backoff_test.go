package worker

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
)

func TestEndpointWithoutAProbeIsAskedRarely(t *testing.T) {
	for status, c := range map[int]struct {
		probes   int // in an hour
		complete bool
	}{
		http.StatusOK:                 {18, true},
		http.StatusNotFound:           {18, true},
		http.StatusNotImplemented:     {18, true},
		http.StatusServiceUnavailable: {1201, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			probes := 0
			d := &declarations{endpoint: Endpoint{Worker: config.Worker{EndpointSchedules: true, Types: []config.TaskType{{Name: "A"}}},
				DeclaredSchedules: func(context.Context, string) ([]httpsink.Schedule, error) {
					probes++
					return nil, taskfail.ResponseError{Response: taskfail.Response{Status: status}, Err: errors.New("no answer")}
				}}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour+time.Second)
			defer cancel()
			d.followEndpoint(ctx, slog.New(slog.DiscardHandler))
			if _, complete := d.current(); probes != c.probes || complete != c.complete {
				t.Errorf("status %d: %d probes, and the declarations are complete: %t", status, probes, complete)
			}
		})
	}
}
