package demo

import (
	"context"
	"log/slog"
	"sync"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/ops"
)

// silent keeps log lines from overwriting the board.
var silent = slog.New(slog.DiscardHandler)

// startConsole serves the web console, and starts the activity that it shows. The
// console runs in this process, so it stays available when the relay is killed.
func (d *demo) startConsole(ctx context.Context) (stop func(), err error) {
	cfg, err := alldrivers.Link(config.Load(d.relay.file)) //nolint:contextcheck // it only reads files
	if err != nil {
		return nil, err
	}
	if err := cfg.EnableAdmin("127.0.0.1:0"); err != nil { //nolint:contextcheck // the port is numeric
		return nil, err
	}
	if d.service, err = drivers.OpenService(ctx, cfg, cfg.Sources[0], silent); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	start := func(name string, run func(context.Context) error) {
		running.Go(func() {
			if err := run(ctx); err != nil && ctx.Err() == nil {
				d.board.say("%s failed: %v", name, err)
			}
		})
	}
	start("the console", func(ctx context.Context) error {
		return daemon.ServeConsole(ctx, daemon.Options{Config: cfg, Logger: silent, Version: d.Version}, func(_, link string) error {
			d.board.showConsole(link)
			return nil
		})
	})
	start("the billing incident", d.stageIncident)
	start("archiving", d.archiveFirstOrders)
	start("enqueueing tasks", d.shop.enqueueTasks)
	start("the task worker", func(ctx context.Context) error { return runWorker(ctx, cfg.Sources[0]) })
	return func() {
		cancel()
		running.Wait()
		d.service.Close()
	}, nil
}

// resumeReceiver ends a pause from the console, which would hold back the last orders.
func (d *demo) resumeReceiver(ctx context.Context) {
	result, err := d.service.ResumeDestination(ctx, automation, ops.PauseRequest{Destination: "receiver", Reason: "The demo is ending"})
	if err == nil && result.Changed { // it fails if the relay has not registered the destination yet
		d.board.say("resumed delivery to the receiver, which was paused in the console")
	}
}

// recordDiscards keeps a poison message that was discarded in the console from counting as lost.
func (d *demo) recordDiscards(ctx context.Context) {
	discarded, err := d.service.Events(ctx, ops.EventsRequest{Where: "state:discarded destination:receiver", Descending: true})
	if err != nil {
		return // the caller polls
	}
	for _, e := range discarded.Events {
		d.ledger.skip(e.EventID)
	}
}
