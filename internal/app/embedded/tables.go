package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

// errCannotCreate marks an error that the relay's privileges would not fix.
var errCannotCreate = errors.New("the login is not allowed to create or upgrade Outrider's tables")

// errDestinationsUnprepared marks an error whose hint has the one command that fixes it.
var errDestinationsUnprepared = errors.New("the database is not prepared for several destinations")

// createTables creates what the configuration needs and the parent has not created.
func (c *child) createTables(ctx context.Context) error {
	s, payload := c.settings, outrider.PayloadBytea
	if s.JSONPayload {
		payload = outrider.PayloadJSON
	}
	if other := c.checkOtherSchemas(ctx); other != nil {
		c.log.Warn("creating a second set of tables: "+other.Error(), "hint", outrider.Hint(other))
	}
	startup := drivers.StartupMigration{Payload: payload, Elsewhere: c.elsewhere, ForTests: s.Mode == modeTest}
	err := drivers.MigrateAll(ctx, c.config, startup, c.log)
	if !sqldb.IsTableDenied(err) || errors.Is(err, migrate.ErrOlder) {
		return err
	}
	existing, unreadable := drivers.ExistingSets(ctx, c.config.Sources[0])
	if unreadable != nil || len(existing) == 0 { // MySQL hides a table from a login without privileges on it
		return err
	}
	needed := c.neededSets()
	hint := "run outrider migrate up as the owner of the schema, or " + s.otherLogin() + " that login"
	if s.Client == "" && slices.ContainsFunc(needed, func(set migrate.Set) bool {
		return !slices.Contains(existing, set) && !slices.Contains(s.MigrationSets, set)
	}) {
		hint = "so that Flyway's user creates them, set " + setsProperty(s.MigrationSets, needed)
	}
	return outrider.WithHint(fmt.Errorf("%w: %w", errCannotCreate, err), hint)
}

// checkTables fails if the tables for the first source's destinations are missing, or those of further ones are not accessible.
// The daemon would start without them, and never become ready. It reports any other error itself.
func (c *child) checkTables(ctx context.Context) error {
	drivers.SplitDestinations(ctx, c.config)
	if first := c.config.Sources[0]; first.Table == nil && len(c.config.DestinationsOf(first.Name)) > 0 && len(c.config.Workers) > 0 {
		if err := drivers.CheckTables(ctx, first); errors.Is(err, migrate.ErrMissing) {
			return err
		}
	}
	if copies, ok := c.config.CopiesOf(c.config.Sources[0]); ok && drivers.CheckTables(ctx, c.config.Sources[0]) == nil {
		if err := drivers.CheckTables(ctx, copies); errors.Is(err, drivers.ErrCopiesMissing) || errors.Is(err, migrate.ErrMissing) || isDenied(err) {
			return err
		}
	}
	return nil
}

// adviseMigration returns err, with a command as its hint if a second destination of the application's
// database needs tables, a trigger or privileges. The command cannot read Spring's properties, so it gets
// a file that is derived from text, the configuration.
func (c *child) adviseMigration(ctx context.Context, err error, text string) error {
	if !c.needsOwner(ctx, err) {
		return err
	}
	first := c.config.Sources[0]
	login, loginErr := drivers.CurrentUser(ctx, first)
	if loginErr != nil {
		return err
	}
	file, fileErr := c.writeMigrationFile(text)
	program, programErr := os.Executable()
	if cmp.Or(fileErr, programErr) != nil {
		c.log.Warn("cannot write the file for migrate up", "error", cmp.Or(fileErr, programErr), "hint", c.out.hints.fileAdvice())
		file, program = "outrider.yaml", "outrider"
	}
	destinations := slices.Concat(c.config.DestinationsOf(first.Name), c.config.DestinationsOf(first.Name+config.CopiesSuffix))
	owner := "the owner of the tables"
	if first.MySQL != nil {
		owner = "an administrator"
	}
	alternative := drivers.RoutesAdvice(destinations)
	if errors.Is(err, drivers.ErrNoProcess) {
		alternative = outrider.Hint(err) + " alternatively, " + alternative
	}
	return outrider.WithHint(fmt.Errorf("%w: %w", errDestinationsUnprepared, err), fmt.Sprintf("%sset %s to the address with the login of %s, as in %s, and run: %s migrate up -c %s --grant %s",
		alternative, dsnVariable, owner, ownerDSN(*c.login.dsn.Load()),
		cmp.Or(c.out.hints.Command, shell.Quote(program)), shell.Quote(file), shell.Quote(login)))
}

// needsOwner reports whether the first source has its own tables, and err is about what its second destination adds.
func (c *child) needsOwner(ctx context.Context, err error) bool {
	first := c.config.Sources[0]
	copies, hasCopies := c.config.CopiesOf(first)
	outdated := errors.Is(err, capture.ErrNotInstalled) || errors.Is(err, capture.ErrOutdated)
	switch {
	case errors.As(err, new(*ops.AddedTypeError)):
		return false
	case errors.As(err, new(*config.Error)), c.login.unused, !hasCopies && !first.NeedsStreamLayout(), drivers.CheckTables(ctx, first) != nil:
		return false
	case hasCopies:
		return outdated || errors.Is(err, errCannotCreate) || errors.Is(err, capture.ErrCopyTooLarge) || drivers.CheckTables(ctx, copies) != nil
	}
	return drivers.CanConvert(ctx, first)
}

// writeMigrationFile writes the first source and its destinations, without the keys that can need other variables or files.
func (c *child) writeMigrationFile(text string) (path string, _ error) {
	draft, err := config.NewDraft("outrider.yaml", []byte(text))
	if err != nil {
		return "", err
	}
	source := draft.Items("sources")[0]
	name := source.Text("name")
	draft.Keep("sources", "destinations")
	draft.RemoveItems("sources", func(s config.Block) bool { return s.Text("name") != name })
	source.Remove("retention", "schemas")
	source.Map("operations") // makes migrate up cover the ops tables, as createTables does
	draft.RemoveItems("destinations", func(d config.Block) bool { return d.Text("source") != name })
	for _, d := range draft.Items("destinations") {
		d.Keep("name", "source", "from")
		// No such host can exist, so a relay that is started with this file marks no event as delivered.
		d.Map("kafka").Set("brokers", "only-for-migrate-up.invalid:9092")
		d.Set("to", "none")
	}
	content := "# Only for outrider migrate up. Its destinations are placeholders, so a relay cannot use it.\n" + draft.YAML()
	if l := c.settings.Launcher; l != nil && l.Directory != "" { // its directory is private, so each start can replace the file
		path = filepath.Join(l.Directory, "migrate-"+notInFileName.ReplaceAllString(l.Name, "_")+".yaml")
		return path, os.WriteFile(path, []byte(content), 0o600)
	}
	file, err := os.CreateTemp(c.settings.Directory, "outrider-migrate-*.yaml")
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(content)
	return file.Name(), errors.Join(err, file.Close())
}

// ownerDSN returns an example of an address for the same tables. It omits the parameters that can be secret or temporary.
func ownerDSN(dsn string) string {
	address, err := url.Parse(dsn)
	if err != nil {
		return config.RedactDSN(dsn)
	}
	parameters := address.Query()
	maps.DeleteFunc(parameters, func(name string, _ []string) bool { return name != "search_path" && name != "options" })
	address.User, address.RawQuery = url.UserPassword("USER", "PASSWORD"), parameters.Encode()
	return address.String()
}

// describeMigrations names the properties that create the tables, if they are off and err can be the result.
func (c *child) describeMigrations(err error) string {
	s := c.settings
	if s.CreateTables || errors.Is(err, errDestinationsUnprepared) || !errors.Is(err, migrate.ErrMissing) && !isDenied(err) {
		return ""
	}
	if s.Client != "" {
		return "\nIf the tables do not exist, enable " + s.option("create_tables") + ", or create the sets " + joinSets(c.neededSets()) + " with outrider migrate."
	}
	text, needed := "\nIf the tables do not exist, set outrider.migrations.enabled=true", c.neededSets()
	if slices.ContainsFunc(needed, func(set migrate.Set) bool { return !slices.Contains(s.MigrationSets, set) }) {
		text += " and " + setsProperty(s.MigrationSets, needed)
	}
	return text + "."
}

// isDenied reports whether err is about privileges. For a table that does not exist, the hint names USAGE only as a second cause.
func isDenied(err error) bool {
	hint := outrider.Hint(err)
	absent := errors.Is(err, migrate.ErrMissing) && strings.Contains(hint, "USAGE")
	return sqldb.IsTableDenied(err) || !absent && strings.Contains(hint, "privilege")
}

// neededSets returns the sets of the application's database that the parent can create.
func (c *child) neededSets() []migrate.Set {
	return slices.DeleteFunc(drivers.RequiredSets(c.config, c.config.Sources[0]), func(set migrate.Set) bool { return set == migrate.Capture })
}

// setsProperty keeps the current sets, because the application can use tables that the child does not.
func setsProperty(current, needed []migrate.Set) string {
	text := "outrider.migrations.sets=" + joinSets(slices.Concat(needed, current))
	if slices.ContainsFunc(current, func(set migrate.Set) bool { return !slices.Contains(needed, set) }) {
		text += " (delivery needs only " + joinSets(needed) + ")"
	}
	return text
}

func joinSets(sets []migrate.Set) string {
	var names []string
	for _, set := range sets {
		if !slices.Contains(names, string(set)) {
			names = append(names, string(set))
		}
	}
	return strings.Join(names, ",")
}
