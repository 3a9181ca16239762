package serve

import (
	"bytes"
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
)

// configFile is the file from which a daemon reloads its configuration.
type configFile struct {
	path    string
	watcher *fileWatcher // nil without --watch
}

// loader returns a function that applies the file's current content to base. It
// returns nil if f is nil.
func (f *configFile) loader(t *selection.Table, base daemon.Options) func() (daemon.Options, error) {
	if f == nil {
		return nil
	}
	return func() (daemon.Options, error) {
		cfg, err := alldrivers.Link(config.Load(f.path))
		if err != nil {
			return daemon.Options{}, err
		}
		options := base
		options.Config, options.Logger = cfg, t.ReloadedLogger(cfg)
		return options, nil
	}
}

// watchInterval is how often run --watch reads the configuration file.
const watchInterval = 500 * time.Millisecond

// fileWatcher detects changes of a file's content. It polls, which also works when
// an editor or Kubernetes replaces the file or a symbolic link to it.
type fileWatcher struct {
	path    string
	applied []byte
}

// newFileWatcher must be called before the file is loaded, so that no change is missed.
func newFileWatcher(path string) *fileWatcher {
	content, _ := config.Read(path) // loading the file reports the error
	return &fileWatcher{path: path, applied: content}
}

// run calls changed for each new content until ctx ends. The content must be the
// same in two consecutive reads, so that a partly written file is ignored.
func (w *fileWatcher) run(ctx context.Context, changed func()) {
	poll := time.NewTicker(watchInterval)
	defer poll.Stop()
	previous := w.applied
	for {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}
		content, err := config.Read(w.path)
		if err != nil {
			continue
		}
		if bytes.Equal(content, previous) && !bytes.Equal(content, w.applied) {
			w.applied = content
			changed()
		}
		previous = content
	}
}
