package tlsfiles

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/sink"
)

const (
	watchInterval = 10 * time.Second
	// gracePeriod allows for the time between the replacement of a certificate and of its key.
	gracePeriod = time.Minute
	// repeatInterval is how often a lasting problem is logged.
	repeatInterval = time.Hour
)

// State describes a set of TLS files.
type State struct {
	// Invalid reports that the files have been unusable for a minute.
	Invalid bool
	// NotBefore and NotAfter are those of the last valid certificate, or zero if there is none.
	NotBefore, NotAfter time.Time
}

// Watcher polls a set of TLS files. A Loader reads them only for a new connection, and hides
// their errors, so a failed rotation would go unnoticed until the certificate expires.
type Watcher struct {
	files sink.TLS
	log   *slog.Logger
	state atomic.Pointer[State]

	invalidSince, loggedAt time.Time
}

// NewWatcher reads the files once. It returns nil if there are none, or if they are pipes.
func NewWatcher(files sink.TLS, log *slog.Logger) *Watcher {
	if files.CAFile+files.CertFile == "" || !rereadable(files) {
		return nil
	}
	w := &Watcher{files: files, log: log}
	w.state.Store(&State{})
	w.poll()
	return w
}

// State is safe for concurrent use.
func (w *Watcher) State() State { return *w.state.Load() }

// Run polls until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			w.poll()
		}
	}
}

func (w *Watcher) poll() {
	state := w.State()
	defer func() { w.state.Store(&state) }()
	config, err := w.files.Config()
	if err != nil {
		if w.invalidSince.IsZero() {
			w.invalidSince = time.Now()
		}
		if !state.Invalid && time.Since(w.invalidSince) >= gracePeriod {
			state.Invalid, w.loggedAt = true, time.Time{}
		}
		if state.Invalid {
			w.warn("certificate files are invalid, so they cannot be used and a restart would fail", "error", err, "since", w.invalidSince,
				"hint", "replace the certificate together with its key; then run: outrider config validate")
		}
		return
	}
	if state.Invalid {
		w.log.Info("certificate files are valid again")
		w.loggedAt = time.Time{}
	}
	state, w.invalidSince = State{}, time.Time{}
	if len(config.Certificates) == 0 || config.Certificates[0].Leaf == nil {
		return
	}
	leaf := config.Certificates[0].Leaf
	if state.NotBefore, state.NotAfter = leaf.NotBefore, leaf.NotAfter; time.Now().After(leaf.NotAfter) {
		w.warn("certificate has expired", "file", w.files.CertFile, "expired", leaf.NotAfter, "hint", "replace the certificate and its key")
	}
}

func (w *Watcher) warn(message string, attributes ...any) {
	if time.Since(w.loggedAt) >= repeatInterval {
		w.loggedAt = time.Now()
		w.log.Warn(message, attributes...)
	}
}
