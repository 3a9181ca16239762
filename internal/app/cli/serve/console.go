package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/daemon"
	"github.com/outrider-dev/outrider/internal/buildinfo"
	"github.com/outrider-dev/outrider/migrate"
)

// Console is the command console.
type Console struct {
	DB     string `name:"db" env:"OUTRIDER_DB" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" placeholder:"FILE" help:"Configuration file with the sources and an optional admin block. Alternative to --db."`
	Listen string `placeholder:"ADDR" help:"Address to listen on. Default: admin.listen, or 127.0.0.1:9478. Port 0 selects a free port."`
	selection.SchemaFlag
}

func (c *Console) Selection() selection.Flags {
	return selection.Flags{DB: c.DB, File: c.File, SchemaFlag: c.SchemaFlag}
}

func (*Console) Help() string {
	return "The console runs bulk operations but delivers no events, so a relay must also be running. " +
		"It is read-only until the ops tables exist: outrider migrate up --set ops. " +
		"Without configured credentials, it listens only on loopback, and prints a link that signs in as an administrator."
}

func (c *Console) Run(t *selection.Table) (*output.Result, error) {
	sources, err := t.Sources()
	if err != nil {
		return nil, err
	}
	if err := t.Config.EnableAdmin(c.Listen); err != nil {
		return nil, outrider.WithHint(command.Usagef("--listen: %w", err), "see docs/guides/access.md")
	}
	ctx, stop := signal.NotifyContext(t.Ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	options := daemon.Options{Config: t.Config, Logger: t.Logger(t.Config.Log), Version: buildinfo.Version()}
	err = daemon.ServeConsole(ctx, options, func(url, link string) error {
		return t.Print(t.Result(map[string]string{"url": url, "link": link}, func(w io.Writer) { fmt.Fprintln(w, "console:", link) }, ""))
	})
	if errors.Is(err, migrate.ErrMissing) {
		err = cmp.Or(t.RequireMapping(sources[0]), err)
	}
	return nil, err
}
