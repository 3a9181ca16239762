package drivers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// SplitDestinations is config.Config.SplitDestinations with the destinations that the databases
// record. If it cannot read one, it uses the order of the file, which OpenStore then verifies.
func SplitDestinations(ctx context.Context, c *config.Config) {
	c.SplitDestinations(func(s config.Source) string {
		r, _ := readRegistration(ctx, s) // opening the source reports the error
		return r.Destination
	})
}

func readRegistration(ctx context.Context, origin config.Source) (capture.Registration, error) {
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	db, dialect, err := OpenExistingDB(origin)
	if err != nil {
		return capture.Registration{}, err
	}
	defer db.Close() // nothing was written
	schema, table := rowstore.CutName(origin.Table.Name)
	return capture.DB{DB: db, Dialect: dialect}.Registration(ctx, schema, table)
}

// register records the first destination of an adopted table unless one is recorded, as the start of a relay does.
func register(ctx context.Context, copies *config.Copies) (capture.Registration, error) {
	r, err := readRegistration(ctx, copies.Origin)
	if err != nil || r.Destination != "" {
		return r, err
	}
	st, err := OpenStore(ctx, copies.Origin, slog.New(slog.DiscardHandler))
	if err != nil {
		return r, err
	}
	defer st.Close() //nolint:errcheck // the registration has committed or failed
	first := store.Destination{Name: copies.First.Name, FromNow: copies.First.From == "now"}
	session, err := st.Join(ctx, store.JoinParams{Relay: "migrate", Destinations: []store.Destination{first}, TTL: time.Second, Grace: time.Second})
	if err == nil {
		err = session.Leave(ctx)
	}
	if err != nil {
		return r, fmt.Errorf("register destination %s: %w", first.Name, err)
	}
	return readRegistration(ctx, copies.Origin)
}

// checkFirstDestination keeps a relay from sending copies to the destination that the table itself serves.
func checkFirstDestination(ctx context.Context, copies *config.Copies) error {
	r, err := readRegistration(ctx, copies.Origin)
	if err != nil {
		return err
	}
	return expectFirstDestination(r, copies)
}

func expectFirstDestination(r capture.Registration, copies *config.Copies) error {
	switch r.Destination {
	case copies.First.Name:
		return nil
	case "":
		return outrider.WithHint(fmt.Errorf("table %s has no registered destination yet", copies.Origin.Table.Name), "run: outrider migrate up")
	}
	return outrider.WithHint(fmt.Errorf("table %s serves the destination %q, which was not known when the configuration was loaded", copies.Origin.Table.Name, r.Destination),
		"reload or restart this process")
}

// renderRows returns the SQL for the trigger of an adopted table.
func renderRows(ctx context.Context, origin config.Source, r capture.Registration) (*capture.RowSQL, error) {
	db, dialect, err := OpenApplicationDB(origin)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	return rowstore.CopySQL(ctx, db, dialect, *origin.Table, r)
}

// addCopySettings completes the Spec of a derived source.
func addCopySettings(spec *capture.Spec, copies *config.Copies) {
	t := copies.Origin.Table
	selection, _ := json.Marshal(struct { // strings always encode
		Status                           *rowstore.Status
		AlsoPending, Except              []string
		PublishedAt, Where, LargeObjects string
		NoPayload                        bool
	}{t.Status, t.AlsoPending, t.Except, t.PublishedAt, t.Where, t.LargeObjects, t.NoPayload})
	spec.Selection = string(selection)
	if copies.Origin.MySQL != nil && spec.Schema == "" {
		spec.Schema, _ = OwnSchema(copies.Origin) // opening the source reports an invalid DSN
	}
	spec.CompileRows = func(ctx context.Context) (*capture.RowSQL, error) {
		r, err := register(ctx, copies)
		if err == nil {
			err = expectFirstDestination(r, copies)
		}
		if err != nil {
			return nil, err
		}
		return renderRows(ctx, copies.Origin, r)
	}
}

// CopyInstallation describes what a Migration did for the copies.
type CopyInstallation struct {
	Source       string   `json:"source"`
	Schema       string   `json:"schema"`
	First        string   `json:"first_destination"`
	Destinations []string `json:"destinations"`
	// Migrated reports that tables were created or upgraded. The Result concerns the trigger.
	Migrated bool   `json:"migrated"`
	Trigger  string `json:"trigger"`
	// Created reports that the outbox is new.
	Created bool `json:"-"`
	capture.Result
}

// installCopySource creates or updates the outbox of a derived source, and the trigger that fills it.
// The adopted table's own migrations must have been applied.
func (r *migrationRun) installCopySource(ctx context.Context, src config.Source) (*CopyInstallation, error) {
	spec := CaptureSpec(src)
	if _, err := spec.CompileRows(ctx); err != nil { // a refused mapping leaves no schema behind
		return nil, err
	}
	if err := createCopyDatabase(ctx, src); err != nil {
		return nil, err
	}
	db, dialect, err := OpenDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // each step has committed or failed
	done := &CopyInstallation{Source: src.Name, Schema: src.Copies.Schema, First: src.Copies.First.Name}
	for _, d := range src.Copies.Destinations {
		done.Destinations = append(done.Destinations, d.Name)
	}
	if err := r.on(src, db).migrateCopies(ctx); err != nil {
		return nil, fmt.Errorf("create the outbox for copies in %s: %w", done.Schema, err)
	}
	for _, set := range r.done.Sets {
		if set.Copies && len(set.Steps) > 0 {
			done.Migrated = true
			done.Created = done.Created || set.Set == migrate.Stream && set.Steps[0].Version == 1
		}
	}
	installer := CaptureAdmin(db, dialect)
	installer.Warn, installer.CreateOnly = r.Warn, r.CreateOnly
	installer.Unattended, installer.BeforeCopy = r.AtStartup, r.BeforeCopy
	if done.Result, err = installer.Install(ctx, spec); err != nil {
		return nil, err
	}
	state, err := installer.DB.State(ctx)
	if state != nil {
		done.Trigger = state.Object
	}
	return done, err
}

func (r *migrationRun) migrateCopies(ctx context.Context) error {
	for _, set := range []migrate.Set{migrate.Stream, migrate.Ops, migrate.Capture} {
		if err := r.applySet(ctx, SetOptions(r.Source, set)); err != nil {
			return err
		}
	}
	if r.Source.MySQL == nil {
		return nil
	}
	// No relay uses this outbox before it has the stream layout.
	layout, err := migrate.ReadLayout(ctx, r.db)
	if err != nil {
		return err
	}
	if layout == migrate.StreamLayout {
		if err := r.applySet(ctx, SetOptions(r.Source, migrate.Positions)); err != nil || r.CreateOnly || r.AtStartup {
			return err
		}
	}
	if err := r.checkConversion(ctx, r.db); err != nil {
		return err
	}
	_, err = EnsureStreamLayout(ctx, r.db, r.Source.Copies.Destinations)
	return err
}

// TruncateCopies empties the outbox of a derived source after that of its origin, and returns the qualified names of its tables.
// It also replaces the trigger, because the adopted table's event IDs then come from a new range.
func TruncateCopies(ctx context.Context, src config.Source) (tables []string, err error) {
	if exists, err := HasCopySchema(ctx, src.Copies); err != nil || !exists {
		return nil, err
	}
	db, dialect, err := OpenExistingDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // each step has committed or failed
	done, err := migrate.Truncate(ctx, db, migrate.Options{Dialect: dialect, Schema: src.PostgresSchema()})
	if err != nil {
		return nil, err
	}
	for _, table := range done.Tables {
		tables = append(tables, src.Copies.Schema+"."+table)
	}
	_, err = CaptureAdmin(db, dialect).Resync(ctx, CaptureSpec(src), capture.Backfill{Skip: true})
	if errors.Is(err, capture.ErrIntact) || errors.Is(err, capture.ErrNotInstalled) {
		err = nil
	}
	return tables, err
}

// withOriginDB connects to the database of the adopted table, which exists even if that of its copies does not.
func withOriginDB(copies *config.Copies, use func(capture.DB) error) error {
	db, dialect, err := OpenExistingDB(copies.Origin)
	if err != nil {
		return err
	}
	defer db.Close() // each statement has committed or failed
	return use(capture.DB{DB: db, Dialect: dialect})
}

// createCopyDatabase does nothing on PostgreSQL, where the migrations create the schema.
func createCopyDatabase(ctx context.Context, src config.Source) error {
	if src.MySQL == nil {
		return nil
	}
	return withOriginDB(src.Copies, func(db capture.DB) error {
		if exists, err := db.HasSchema(ctx, src.Copies.Schema); err != nil || exists {
			return err
		}
		_, err := db.ExecContext(ctx, "create database if not exists "+db.Quote(src.Copies.Schema))
		if sqldb.IsDenied(err) {
			err = outrider.WithHint(err, "as an administrator, apply the owner's statements that outrider migrate grants prints")
		}
		return err
	})
}

// HasCopySchema reports whether the outbox of a derived source exists, as far as this role can see.
func HasCopySchema(ctx context.Context, copies *config.Copies) (exists bool, err error) {
	err = withOriginDB(copies, func(db capture.DB) (err error) {
		exists, err = db.HasSchema(ctx, copies.Schema)
		return err
	})
	return exists, err
}

// ErrCopiesMissing reports that migrate up has not prepared the further destinations of an adopted table.
var ErrCopiesMissing = errors.New("further destinations are not installed")

func requireCopySchema(ctx context.Context, copies *config.Copies) error {
	if exists, err := HasCopySchema(ctx, copies); err != nil || exists {
		return err
	}
	return outrider.WithHint(fmt.Errorf("%w for table %s: %s does not exist or is not accessible", ErrCopiesMissing, copies.Origin.Table.Name, copies.Schema),
		RoutesAdvice(append([]config.Destination{copies.First}, copies.Destinations...))+
			"as the owner of the table, run: outrider migrate up; if relays have another login, add --grant USER, which on MySQL needs an administrator")
}

// RoutesAdvice begins a hint with the alternative to several destinations, if all use the same Kafka brokers. Otherwise it is empty.
func RoutesAdvice(destinations []config.Destination) string {
	for _, d := range destinations {
		if d.Kafka == nil || !slices.Equal(d.Kafka.Brokers, destinations[0].Kafka.Brokers) {
			return ""
		}
	}
	return "if each event goes to only one topic, keep one destination and give it routes, which need no migration (see docs/guides/routing.md); otherwise, "
}

// UnusedCopies reports the copies of an adopted table that has no further destinations in c. No relay
// delivers them or applies retention to them. The finding's Code is empty if there are none.
func UnusedCopies(ctx context.Context, c *config.Config, origin config.Source) (ops.Finding, error) {
	if _, used := c.CopiesOf(origin); used || !origin.CanHaveCopies() {
		return ops.Finding{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	src := origin.CopySource()
	if exists, err := HasCopySchema(ctx, src.Copies); err != nil || !exists {
		return ops.Finding{}, err
	}
	// An application can serve the copies with a listener that the file does not have.
	if st, err := OpenInspector(ctx, src, slog.New(slog.DiscardHandler)); err == nil {
		defer st.Close() //nolint:errcheck // nothing was written
		if relay, _ := RunningRelay(ctx, st); relay != "" {
			return ops.Finding{}, nil
		}
	}
	db, dialect, err := OpenExistingDB(src)
	if err != nil {
		return ops.Finding{}, err
	}
	defer db.Close() // nothing was written
	finding := ops.Finding{Code: "copies-unused",
		Message: fmt.Sprintf("%s holds copies of table %s for destinations that are no longer configured, and retention does not cover them", src.Copies.Schema, origin.Table.Name),
		Fix:     "restore those destinations, or if no application has a listener for this table either, run outrider capture remove and then: " + DropCopiesSQL(src)}
	state, err := capture.DB{DB: db, Dialect: dialect}.State(ctx)
	if state != nil {
		finding.Message += "; its trigger still adds a copy of each new row"
	}
	return finding, err
}

// RunningRelay returns the name of a relay that is serving a store, or "".
func RunningRelay(ctx context.Context, st store.SQLStore) (string, error) {
	status, err := st.InspectLeases(ctx)
	for _, relay := range status.Relays {
		if !relay.Gone {
			return relay.Name, err
		}
	}
	return "", err
}

// DropCopiesSQL returns the statement that deletes the outbox of a derived source.
func DropCopiesSQL(src config.Source) string {
	if src.MySQL != nil {
		return "DROP DATABASE " + src.Copies.Schema + ";"
	}
	return `DROP SCHEMA "` + src.Copies.Schema + `" CASCADE;`
}

func (s sourceChecks) unusedCopies(ctx context.Context) ([]ops.Finding, error) {
	finding, err := UnusedCopies(ctx, s.config, s.source)
	return slices.DeleteFunc([]ops.Finding{finding}, func(f ops.Finding) bool { return f.Code == "" }), err
}

// CheckTables returns an error unless this version can use the tables of a source.
func CheckTables(ctx context.Context, s config.Source) error { return checkSchema(ctx, s, ToInspect) }
