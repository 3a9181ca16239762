package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/relay"
)

func TestReadinessDoesNotQuoteResponses(t *testing.T) {
	t.Parallel()
	const status = "the endpoint returned 503 Service Unavailable"
	down := relay.DestinationHealth{Name: "hook", Circuit: relay.CircuitOpen.String(), Error: status + ": ann@example.com"}
	down.Breakers = []relay.BreakerHealth{{Name: "orders", Error: down.Error}}
	d := &Daemon{redact: func(text string) string { return text }}
	got := fmt.Sprint(d.sourceReadiness("shop", relay.Health{Destinations: []relay.DestinationHealth{down}}, nil))
	if strings.Contains(got, "ann@") || strings.Count(got, status) != 3 {
		t.Errorf("the readiness is %s", got)
	}
}
