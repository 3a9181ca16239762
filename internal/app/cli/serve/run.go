// Package serve has the commands that keep running: run, dev, console, demo and the child process of embedded mode.
package serve

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/buildinfo"
)

// Run is the command run.
type Run struct {
	File string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"Configuration file. See docs/reference/configuration.md."`

	Strict bool `name:"strict" help:"Exit with an error if a destination is unavailable at startup. By default the relay logs a warning and keeps retrying."`

	Watch bool `name:"watch" help:"Reload the configuration file when it changes. An invalid file is logged and ignored."`

	// For whoever starts it as a child, so that it does not stay behind.
	UntilEOF bool `name:"until-eof" hidden:"" help:"Stop at the end of standard input."`
}

func (c *Run) Selection() selection.Flags { return selection.Flags{File: c.File} }

func (c *Run) Help() string {
	return "SIGTERM, SIGHUP or Ctrl-C starts a graceful shutdown: the relay stops claiming events and waits up to relay.soft_timeout for in-flight deliveries. " +
		"A second signal cancels them immediately. " +
		"No events are lost in either case."
}

func (c *Run) Run(t *selection.Table) (*output.Result, error) {
	from := &configFile{path: c.File}
	if c.Watch {
		from.watcher = newFileWatcher(c.File)
	}
	cfg, err := alldrivers.Link(config.Load(c.File))
	if err != nil {
		return nil, err
	}
	t.Redact = cfg.Redact
	// Whoever reads the log or a log destination may go away: that is one
	// destination less, or none to be told, and no reason to end.
	signal.Ignore(syscall.SIGPIPE)
	if c.UntilEOF {
		ctx, stop := context.WithCancel(t.Ctx)
		defer stop()
		t.Ctx = ctx
		go func() {
			_, _ = io.Copy(io.Discard, t.In) // the end is all that counts
			stop()
		}()
	}
	if t.Config = cfg; len(cfg.Sources) == 1 {
		t.HintFlags = t.Args()
	}
	err = runDaemon(t, cfg, from, c.Strict, "outrider status"+t.Args())
	if failed, ok := errors.AsType[*daemon.SourceError](err); ok && t.HintFlags == "" {
		t.HintFlags = t.Of(failed.Source, true).HintFlags
	}
	return nil, err
}

// oneSignal is within which time several signals are one: timeout(1) and others
// send theirs to the process and to its group.
const oneSignal = 250 * time.Millisecond

// runDaemon runs a daemon until a signal or the end of the context. from is nil if
// the configuration has no file.
func runDaemon(t *selection.Table, cfg *config.Config, from *configFile, strict bool, next string) error {
	log := t.Logger(cfg.Log)
	ctx, stop := context.WithCancel(t.Ctx)
	defer stop()
	signals := make(chan os.Signal, 2)
	stops := []os.Signal{os.Interrupt, syscall.SIGTERM}
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGPIPE} {
		if !signal.Ignored(s) { // as by nohup, and by run
			stops = append(stops, s)
		}
	}
	signal.Notify(signals, stops...)
	defer signal.Stop(signals)
	cut := make(chan struct{})
	over := make(chan struct{})
	defer close(over)
	go func() {
		var first time.Time
		for {
			select {
			case s := <-signals:
				switch {
				case first.IsZero():
					first = time.Now()
					log.Info("stopping; send a second signal to cancel in-flight deliveries", "signal", s.String())
					stop()
				case time.Since(first) >= oneSignal:
					log.Warn("canceling in-flight deliveries", "signal", s.String())
					close(cut)
					return
				}
			case <-over:
				return
			}
		}
	}()
	options := daemon.Options{Config: cfg, Logger: log, Stdout: t.Out, Version: buildinfo.Version(), Next: next, Strict: strict}
	d, err := daemon.NewSupervisor(ctx, options, from.loader(t, options))
	if err != nil {
		if ctx.Err() != nil && t.Ctx.Err() == nil {
			log.Info("stopped while starting")
			return nil // as asked
		}
		return err
	}
	go func() {
		select {
		case <-cut:
			d.Cut()
		case <-over:
		}
	}()
	if from != nil && from.watcher != nil {
		go from.watcher.run(ctx, func() { _ = d.Reload(ctx) }) // Reload logs its errors
	}
	return d.Run(ctx)
}
