package operate

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
)

const (
	operationPoll          = 500 * time.Millisecond
	operationProgressEvery = 2 * time.Second
)

// detachFlag is part of the commands that make an operation runnable.
type detachFlag struct {
	Detach bool `help:"Do not wait for the result. A daemon or ops resume must then run the operation."`
}

// await returns the operation when it has stopped, with the exit code of its state.
func (d detachFlag) await(t *selection.Table, s selection.Service, op ops.Operation) (_ *output.Result, err error) {
	if op.State.Runnable() && !d.Detach {
		if op, err = (operationWait{t, s, op}).run(); err != nil {
			return nil, err
		}
	}
	if op.Verb == ops.VerbRestore && op.State == ops.OperationDone && op.Progress.Succeeded == op.Events {
		return restoreResult(t, s, op), nil
	}
	switch {
	case op.State == ops.OperationAwaitingApproval:
		err = &command.ExitError{Code: command.ExitAwaitingApproval}
	case op.Result == ops.ResultFailed:
		err = &command.ExitError{Code: command.ExitFailed}
	case !op.State.Runnable() && op.Progress.Succeeded != op.Events:
		err = &command.ExitError{Code: command.ExitPartial}
	}
	return operationResult(t, op), err
}

// restoreResult also previews the redrive of the restored events, unless its filter would select others too.
func restoreResult(t *selection.Table, s selection.Service, op ops.Operation) *output.Result {
	t.TranslateBounds(&op.Selection)
	where := "state:failed " + op.RowRange()
	p, err := s.Preview(t.Ctx, t.Actor(), ops.PreviewRequest{Verb: ops.VerbRedrive, Where: where})
	if err != nil || p.Events != op.Events || p.Token == "" { // the printed command reports the error
		return t.Result(op, func(w io.Writer) { writeOperation(w, op) }, t.RedriveCommand(where))
	}
	return t.Result(op, func(w io.Writer) {
		writeOperation(w, op)
		fmt.Fprintf(w, "\nthe %ss are FAILED, and have not been sent\n", t.Noun())
		writeOperationPreview(w, p)
	}, "outrider redrive --token "+p.Token+t.Args()+" --reason TEXT")
}

// operationWait follows one operation until it is no longer runnable.
type operationWait struct {
	table   *selection.Table
	service selection.Service
	op      ops.Operation // its state at the start
}

func (w operationWait) run() (ops.Operation, error) {
	ctx, restoreSignals := signal.NotifyContext(w.table.Ctx, os.Interrupt, syscall.SIGTERM)
	defer restoreSignals()
	w.table.Say("operation %s: %s of %s; Ctrl-C pauses it", w.op.ID, w.op.Verb, w.table.Count(int(w.op.Events)))
	stop := whileWaiting(w.reporter(ctx))
	op, err := w.execute(ctx)
	stop()
	if err != nil && ctx.Err() != nil {
		restoreSignals() // a second signal ends the process
		return w.pause(context.WithoutCancel(ctx))
	}
	if err != nil && outrider.Hint(err) == "" {
		err = outrider.WithHint(err, "progress is saved; to continue, run: outrider ops resume "+w.op.ID+w.table.Args())
	}
	return op, err
}

// execute competes with the daemons for the operation, so that it also runs without one.
func (w operationWait) execute(ctx context.Context) (ops.Operation, error) {
	local, ok := selection.LocalService(w.service)
	if !ok {
		return w.poll(ctx)
	}
	var settings ops.RunnerConfig
	for _, src := range w.table.Config.Sources {
		if src.Name == local.Config().Source {
			settings = src.Operations.Runner()
		}
	}
	runner, err := ops.NewRunner(local, settings)
	if err != nil {
		return w.op, err
	}
	return runner.RunOperation(ctx, w.op.ID)
}

func (w operationWait) poll(ctx context.Context) (ops.Operation, error) {
	for {
		op, err := w.service.GetOperation(ctx, ops.OperationRequest{ID: w.op.ID})
		if err != nil || !op.State.Runnable() {
			return op, err
		}
		if !ctxtime.Sleep(ctx, operationPoll) {
			return op, ctx.Err()
		}
	}
}

// pause keeps a daemon from continuing an operation that the user has interrupted.
func (w operationWait) pause(ctx context.Context) (ops.Operation, error) {
	ctx, cancel := context.WithTimeout(ctx, selection.OpenTimeout)
	defer cancel()
	request := ops.OperationRequest{ID: w.op.ID, Reason: "the command was interrupted"}
	if op, err := w.service.GetOperation(ctx, request); err == nil && !op.State.Runnable() {
		return op, nil
	}
	op, err := w.service.PauseOperation(ctx, w.table.Actor(), request)
	if err != nil {
		return op, outrider.WithHint(fmt.Errorf("interrupted, but the operation may still be running: %w", err),
			"outrider ops pause "+w.op.ID+w.table.Args())
	}
	return op, nil
}

// reporter returns a function that prints the progress, or explains once why there is none.
func (w operationWait) reporter(ctx context.Context) func() {
	last, explained := w.op.Progress, false
	return func() {
		op, err := w.service.GetOperation(ctx, ops.OperationRequest{ID: w.op.ID})
		switch {
		case err != nil || !op.State.Runnable(): // execute reports both
		case op.Progress != last:
			last, explained = op.Progress, false
			w.table.Say("%s: %s", op.State, operationProgress(op))
		case !explained:
			explained = true
			w.table.Say("%s", w.waitingFor(op))
		}
	}
}

func (w operationWait) waitingFor(op ops.Operation) string {
	switch {
	case op.Runner == "":
		return "waiting for a daemon to run the operation"
	case op.Progress.Released > 0:
		return fmt.Sprintf("waiting for a %s to process %s; the operation pauses after operations.stall_timeout; check that one is running: outrider status%s",
			w.table.Processor(), w.table.Count(int(op.Progress.Released)), w.table.Args())
	default:
		return fmt.Sprintf("waiting for the rate limit or for runner %s, which is replaced if its lease expires", output.Line(op.Runner, 80))
	}
}

// whileWaiting calls report periodically until stop returns.
func whileWaiting(report func()) (stop func()) {
	done := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(operationProgressEvery):
				report()
			}
		}
	})
	return func() {
		close(done)
		reporting.Wait()
	}
}
