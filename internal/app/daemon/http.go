package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/relay"
)

// Readiness is what /readyz answers. Durations are in seconds.
type Readiness struct {
	Ready   bool              `json:"ready"`
	Sources []SourceReadiness `json:"sources"`
}

// SourceReadiness is how one source's relay stands. Reasons say why it is not
// ready; Notes what else somebody should know. A destination that is down is a
// note: restarting the relay would not bring it back.
type SourceReadiness struct {
	Name         string                 `json:"name"`
	Ready        bool                   `json:"ready"`
	Reasons      []string               `json:"reasons,omitempty"`
	Notes        []string               `json:"notes,omitempty"`
	Relays       int                    `json:"relays"`
	Destinations []DestinationReadiness `json:"destinations"`
}

// DestinationReadiness is how one destination stands in this relay.
type DestinationReadiness struct {
	Name        string   `json:"name"`
	Circuit     string   `json:"circuit"`
	DownSeconds float64  `json:"down_seconds,omitempty"`
	Error       string   `json:"error,omitempty"`
	Lanes       int      `json:"lanes"`
	InFlight    int      `json:"in_flight"`
	Delivered   uint64   `json:"delivered"`
	LastSuccess *float64 `json:"last_success_seconds"` // ago; null: never
}

// Ready says whether all relays are at work.
func (d *Daemon) Ready() Readiness {
	out := Readiness{Ready: true, Sources: []SourceReadiness{}}
	for _, s := range d.sources {
		h, failure := s.stands()
		r := d.sourceReadiness(s.conf.Label(), h, failure)
		out.Ready = out.Ready && r.Ready
		out.Sources = append(out.Sources, r)
	}
	return out
}

func (d *Daemon) sourceReadiness(name string, h relay.Health, failure error) SourceReadiness {
	r := SourceReadiness{Name: name, Ready: h.Ready(), Relays: h.Relays}
	switch {
	case failure != nil:
		r.Reasons = append(r.Reasons, d.redact("the source is unavailable and will be retried: "+advised(failure.Error(), outrider.Hint(failure))))
	case !h.Running:
		r.Reasons = append(r.Reasons, "the relay is not registered in the database; it is starting or has stopped")
	}
	if h.Starved {
		r.Reasons = append(r.Reasons, fmt.Sprintf("leases could not be renewed for %.1f s; delivery is paused until renewal succeeds", h.Renewed.Seconds()))
	}
	switch {
	case h.Stuck:
		r.Reasons = append(r.Reasons, d.redact(fmt.Sprintf("database queries have been failing for %.1f s: %s", h.StoreFailing.Seconds(), advised(h.StoreError, h.StoreHint))))
	case h.StoreError != "":
		r.Notes = append(r.Notes, d.redact("database query failed: "+advised(h.StoreError, h.StoreHint)))
	}
	if h.MaintainError != "" {
		r.Notes = append(r.Notes, d.redact("maintenance: "+advised(h.MaintainError, h.MaintainHint)))
	}
	for _, x := range h.Destinations {
		dr := DestinationReadiness{
			Name: x.Name, Circuit: x.Circuit, DownSeconds: x.Down.Seconds(), Error: errtext.Summary(x.Error),
			Lanes: x.Lanes, InFlight: x.InFlight, Delivered: x.Delivered,
		}
		if x.LastSuccess >= 0 {
			ago := x.LastSuccess.Seconds()
			dr.LastSuccess = &ago
		}
		if x.Circuit == relay.CircuitOpen.String() {
			r.Notes = append(r.Notes, d.redact(fmt.Sprintf("destination %s has been down for %.1f s: %s", x.Name, x.Down.Seconds(), errtext.Summary(x.Error))))
		}
		if x.Paused {
			r.Notes = append(r.Notes, "destination "+x.Name+" is paused")
		}
		for _, b := range x.Breakers {
			r.Notes = append(r.Notes, d.redact(fmt.Sprintf("destination %s: circuit breaker %s has been open for %.1f s: %s", x.Name, b.Name, b.Down.Seconds(), errtext.Summary(b.Error))))
		}
		r.Destinations = append(r.Destinations, dr)
	}
	return r
}

// advised is an error with what to do about it.
func advised(text, hint string) string {
	if hint == "" {
		return text
	}
	return text + " (" + hint + ")"
}

// handler serves the endpoint. It says nothing that has to be kept from who can
// reach it: no payloads, keys or secrets.
func (d *Daemon) handler(metrics http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, map[string]string{"status": "live", "version": d.version})
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		ready := d.Ready()
		code := http.StatusOK
		if !ready.Ready {
			code = http.StatusServiceUnavailable
		}
		answer(w, code, ready)
	})
	mux.Handle("GET /metrics", metrics)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "outrider\n\n/healthz  liveness check\n/readyz   readiness check\n/metrics  Prometheus metrics\n")
	})
	return mux
}

// Health returns the handler of /healthz, /readyz and /metrics.
func (d *Daemon) Health() http.Handler { return d.health }

func answer(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	_ = enc.Encode(v) // who asked has gone
}

// listen opens the endpoint, so that a port in use is an error at the start.
func (d *Daemon) listen(ctx context.Context, address string) error {
	var err error
	announce := func(actual string) { d.log.Info("serving health checks and metrics", "address", actual) }
	d.address, err = d.serve(ctx, endpoint{name: "the HTTP endpoint", address: address, handler: d.health, announce: announce})
	if err != nil {
		return outrider.WithHint(fmt.Errorf("cannot start the HTTP endpoint: %w", err), "set listen to another address (port 0 selects a free port), or disable the endpoint with listen: off")
	}
	return nil
}
