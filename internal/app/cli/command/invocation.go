// Package command has what every command uses: the invocation, usage errors and exit codes.
package command

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/user"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Invocation is one run of the program: its input and output, and what the parser has found.
type Invocation struct {
	output.Printer
	Ctx context.Context
	In  io.Reader
	// Open is drivers.OpenInspector, except in tests.
	Open func(context.Context, config.Source, *slog.Logger) (store.SQLStore, error)
	// OpenDB is drivers.ServiceOptions.OpenDB. It is nil, except in tests.
	OpenDB func(config.Source) (*sql.DB, outrider.Dialect, error)
	// Command is the full name of the command, such as "outrider migrate up".
	Command string
	// Given has the flags of the command line. The values of the others are defaults, or come from the environment.
	Given map[string]bool
	// Destination is the one that the command names, or "".
	Destination string
}

// Actor identifies the user in the audit log. The name is not authenticated, so the
// origin always includes the operating system account.
func (*Invocation) Actor() ops.Actor {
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

// AuditReason is the flag --reason.
type AuditReason struct {
	Reason string `placeholder:"TEXT" help:"Reason for the audit log."`
}

// ReadFlagFile reads the nonempty file that a flag names, or standard input for "-".
func (a *Invocation) ReadFlagFile(flag, path string, limit int64) ([]byte, error) {
	in := a.In
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, Usagef("--%s: %v", flag, err)
		}
		defer file.Close() //nolint:errcheck // it is only read
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	switch {
	case err != nil:
		return nil, Usagef("--%s: %v", flag, err)
	case int64(len(data)) > limit:
		return nil, Usagef("--%s: %q is larger than %d bytes", flag, path, limit)
	case len(data) == 0:
		return nil, Usagef("--%s: %q is empty", flag, path)
	}
	return data, nil
}
