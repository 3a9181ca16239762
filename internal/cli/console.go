package cli

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/buildinfo"
	"github.com/outrider-dev/outrider/internal/daemon"
)

type consoleCmd struct {
	DB     string `name:"db" env:"OUTRIDER_DB" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" placeholder:"FILE" help:"Configuration file with the sources and an optional admin block. Alternative to --db."`
	Listen string `placeholder:"ADDR" help:"Address to listen on. Default: admin.listen, or 127.0.0.1:9478. Port 0 selects a free port."`
	schemaFlag
}

func (c *consoleCmd) Selection() selection {
	return selection{DB: c.DB, File: c.File, schemaFlag: c.schemaFlag}
}

func (*consoleCmd) Help() string {
	return "The console runs bulk operations but delivers no events, so a relay must also be running. " +
		"It is read-only until the ops tables exist: outrider migrate up --set ops. " +
		"Without authentication, it listens only on loopback, and every local user is an administrator."
}

func (c *consoleCmd) Run(t *selectedTable) (*result, error) {
	if _, err := t.sources(); err != nil {
		return nil, err
	}
	if err := t.config.EnableAdmin(c.Listen); err != nil {
		return nil, outrider.WithHint(usagef("--listen: %w", err), "see docs/guides/access.md")
	}
	ctx, stop := signal.NotifyContext(t.ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	options := daemon.Options{Config: t.config, Logger: t.logger(t.config.Log), Version: buildinfo.Version()}
	return nil, daemon.ServeConsole(ctx, options, func(url string) error {
		return t.print(t.result(map[string]string{"url": url}, func(w io.Writer) { fmt.Fprintln(w, "console:", url) }, ""))
	})
}
