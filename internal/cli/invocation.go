package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/user"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// app is one run of the program: its input and output, and what the parser has found.
type app struct {
	printer
	ctx context.Context
	in  io.Reader
	// open is drivers.OpenInspector, except in tests.
	open func(context.Context, config.Source, *slog.Logger) (store.Store, error)
	// command is the full name of the command, such as "outrider migrate up".
	command string
	// given has the flags of the command line. The values of the others are defaults, or come from the environment.
	given map[string]bool
	// destination is the one that the command names, or "".
	destination string
}

// actor identifies the user in the audit log. The name is not authenticated, so the
// origin always includes the operating system account.
func (*app) actor() ops.Actor {
	account := fmt.Sprint("uid ", os.Getuid())
	if u, err := user.Current(); err == nil {
		account = u.Username
	}
	host, _ := os.Hostname() // empty if it is unknown
	return ops.Actor{
		Name:   cmp.Or(strings.TrimSpace(os.Getenv("OUTRIDER_ACTOR")), os.Getenv("SUDO_USER"), account),
		Origin: "cli " + account + "@" + host,
	}
}

type auditReason struct {
	Reason string `placeholder:"TEXT" help:"Reason for the audit log."`
}

// readFlagFile reads the nonempty file that a flag names, or standard input for "-".
func (a *app) readFlagFile(flag, path string, limit int64) ([]byte, error) {
	in := a.in
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, usagef("--%s: %v", flag, err)
		}
		defer file.Close() //nolint:errcheck // it is only read
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	switch {
	case err != nil:
		return nil, usagef("--%s: %v", flag, err)
	case int64(len(data)) > limit:
		return nil, usagef("--%s: %q is larger than %d bytes", flag, path, limit)
	case len(data) == 0:
		return nil, usagef("--%s: %q is empty", flag, path)
	}
	return data, nil
}
