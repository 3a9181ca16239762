package serve

import (
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/embedded"
	"github.com/outrider-dev/outrider/internal/buildinfo"
)

// embeddedMemory makes the child collect garbage before it takes much of the application's memory.
const embeddedMemory = 80 << 20

// Embedded is for the clients, which start it as their child process.
type Embedded struct{}

func (*Embedded) Run(a *command.Invocation) (*output.Result, error) {
	// A terminal signals the whole process group, but the parent must lead the shutdown.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGHUP, syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(a.Ctx, syscall.SIGTERM)
	defer stop()
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(embeddedMemory)
	}
	if !embedded.Run(ctx, embedded.UntilOrphaned(a.Ctx, a.In), a.Out, buildinfo.Version()) {
		return nil, &command.ExitError{Code: command.ExitFailed}
	}
	return nil, nil
}
