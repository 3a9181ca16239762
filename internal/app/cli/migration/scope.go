package migration

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/embedded"
	"github.com/outrider-dev/outrider/migrate"
)

// installation has the flags of the commands that can cover all tables of a file or an application.
type installation struct {
	schema
	Embedded bool `help:"Cover the tables of an application with embedded mode or a Go service. --db is its database. If it has a file without addresses, also pass that with --config."`
}

// deployApplication is the next step with --embedded.
const deployApplication = "deploy the application"

// coversAll reports whether no flag selects single sets.
func (s *schema) coversAll() bool { return s.Set == "" && s.To == 0 }

// selectApplication makes t read an application's file, if --embedded is set.
func (c *installation) selectApplication(t *selection.Table) error {
	switch {
	case !c.Embedded:
		return nil
	case t.DB == "":
		return command.Usagef("--embedded requires --db DSN")
	}
	t.Embedded = true
	if t.File == "" {
		return nil
	}
	t.ReadConfig = func() (*config.Config, error) {
		cfg, err := embedded.LoadMapping(t.File, t.DB, t.Tasks)
		if err == nil && t.Schema != "" && cfg.Sources[0].Postgres != nil {
			cfg.Sources[0].Postgres.Schema = t.Schema
		}
		return cfg, err
	}
	return nil
}

// parseRelease returns the name of a release for package migrate. It accepts the name of its tag too.
func (s *schema) parseRelease(flag string, known []string) (string, error) {
	release := strings.TrimPrefix(flag, "v")
	switch {
	case flag == "":
	case s.To != 0:
		return "", command.Usagef("--release and --to cannot be used together")
	case !slices.Contains(known, release):
		return "", command.Usagef("--release must be one of %s, got %q", strings.Join(known, ", "), flag)
	}
	return release, nil
}

// refuseOtherSchema returns an error if --db has missed the outbox, because it is in another schema.
// Tables that were created instead would accept events and tasks that nothing serves.
func refuseOtherSchema(t *selection.Table, src config.Source, verb string) error {
	if t.DB == "" {
		return nil
	}
	others, err := drivers.OutboxesBesidePublic(t.Ctx, src)
	if err != nil || len(others) == 0 {
		return err
	}
	const maxNamed = 3
	names := strings.Join(others[:min(len(others), maxNamed)], ", ")
	if len(others) > maxNamed {
		names += fmt.Sprintf(" and %d more", len(others)-maxNamed)
	}
	hint := "add" + output.Option("schema", others[0]) + ", or use -c FILE instead of --db"
	if verb == "up" {
		hint += "; to create a second outbox, name its schema, as in --schema public"
	}
	return outrider.WithHint(fmt.Errorf("the schema public has no outbox, but Outrider's tables exist in %s", output.Printable(names)), hint)
}

// setLabel names a set in the output.
func setLabel(set migrate.Set, copies bool) string {
	if copies {
		return string(set) + " of the copies"
	}
	return string(set)
}
