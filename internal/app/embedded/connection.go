package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// Application is the connection on which the parent writes.
type Application struct {
	dburl.JDBC
	View View `json:"view"`
	// Explicit reports that the user has given the child a URL of its own.
	Explicit bool `json:"explicit"`
	// HiddenProperties reports a pool whose driver properties the parent cannot read.
	HiddenProperties bool `json:"hidden_properties"`
	// Routed reports a data source that can also lead to other databases than that of View.
	Routed bool `json:"routed"`
}

// written describes the target of a routing data source, to which the parent has written a row.
type written struct {
	URL    string `json:"url"`
	View   View   `json:"view"`
	Schema string `json:"schema"`
	Table  string `json:"table"`
}

const (
	hintTables = "remove or correct outrider.embedded.url, including its currentSchema; set outrider.schema rather than a schema in the file; " +
		"grant the child's login USAGE on the schema; or declare a dev.outrider.jdbc.Database bean for the data source that has the tables"
	hintTLS = "put the TLS settings into the data source's URL, or into outrider.embedded.url"
)

// checkConnection returns an error if the child is proven to see other tables than the application,
// or to lack the TLS that the application requires. It logs a warning if it cannot tell.
func (c *child) checkConnection(ctx context.Context, s Settings) error {
	if s.Application == nil || c.login.unused {
		return nil
	}
	first := c.config.Sources[0]
	view, err := observe(ctx, first)
	if err == nil && !s.Application.View.known() {
		err = errors.New("the application's server does not identify itself")
	}
	if err != nil {
		c.log.Warn("cannot compare Outrider's connection with the application's", "error", err)
		return nil
	}
	app, own := side{s.Application.View, s.Application.Address(), s.Schema}, side{view, s.Database.Address(), ""}
	var doubt string
	for _, source := range c.config.Sources {
		if source.Name != first.Name && (source.Name != "outbox-tasks" || !source.SameDatabase(first)) {
			continue // the file has its own address for it
		}
		own.schema = source.PostgresSchema()
		for _, t := range tablesOf(c.config, source) {
			places := fmt.Sprintf("the application has %s, and Outrider has %s", app.describe(t), own.describe(t))
			switch result := compareTable(app, own, t); {
			case result == different && !s.Application.Routed:
				return outrider.WithHint(errors.New("the application and Outrider see different tables: "+places), hintTables)
			case result != same:
				doubt = cmp.Or(doubt, places)
			}
		}
	}
	if doubt != "" {
		c.log.Warn("cannot confirm that the application and Outrider see the same tables: " + doubt)
	}
	result, problem := compareTLS(*s.Application, s.Database.JDBC.TLS(), view)
	if result == same {
		return nil
	}
	problem = fmt.Sprintf("%s: the application connects to %s, and Outrider to %s", problem,
		app.describeSchema(cmp.Or(app.schema, cmp.Or(app.path()...))), own.describeSchema(cmp.Or(own.schema, cmp.Or(own.path()...))))
	if result == different {
		return outrider.WithHint(errors.New(problem), hintTLS)
	}
	c.log.Warn(problem, "hint", hintTLS)
	return nil
}

// tablesOf returns the tables of a source that the application writes to.
func tablesOf(c *config.Config, source config.Source) (tables []table) {
	mapping := cmp.Or(source.Captured, source.Table)
	if source.InboxOnly() {
		tables = append(tables, table{name: "inbox_events"})
	} else if mapping == nil {
		tables = append(tables, table{name: "outbox_events"})
	} else if mapping != &rowstore.OutboxTasks {
		schema, name := sqldb.SplitName(mapping.Name)
		tables = append(tables, table{schema, name, true})
	}
	if mapping == &rowstore.OutboxTasks || !source.TasksOnly() && len(c.WorkersOf(source.Name)) > 0 {
		tables = append(tables, table{name: "outbox_tasks"})
	}
	return tables
}

// compareTLS compares the child's mode with the application's. For settings that the parent could
// not read, it relies on the server, which knows whether a connection is encrypted but not whether
// the client verified the certificate. Behind a pooler, it knows only the pooler's connection.
func compareTLS(app Application, mode dburl.TLS, own View) (result verdict, problem string) {
	cipher, reported := own["ssl_cipher"]
	encrypted, pooled := app.View["ssl_cipher"] != "", own["pooled"] != ""
	onlyApplication := encrypted && reported && cipher == "" && mode < dburl.TLSRequired
	switch wanted := app.TLS(); {
	case wanted > mode && wanted >= dburl.TLSRequired:
		return inconclusive, fmt.Sprintf("outrider.embedded.url has weaker TLS (%s) than the application (%s)", mode, wanted)
	case encrypted && reported && mode == dburl.TLSDisabled && !app.Explicit && !pooled && app.View.server() == own.server():
		// The known settings disable TLS, so another one asks for it, and perhaps for verification.
		return different, "the application requires TLS, but Outrider would not require it"
	case onlyApplication:
		return inconclusive, "the server reports TLS for the application's connection, but not for Outrider's"
	case app.HiddenProperties && !app.Explicit && (encrypted || pooled) && mode < dburl.TLSVerifyHost:
		return inconclusive, fmt.Sprintf("cannot read the pool's driver properties, which may ask for stricter TLS than Outrider's (%s)", mode)
	}
	return same, ""
}

// checkWrite logs a warning unless a source has the table to which the application has written.
func (c *child) checkWrite(ctx context.Context, w written) {
	c.checkingWrite.Lock()
	defer c.checkingWrite.Unlock()
	if !w.View.known() {
		return
	}
	app, t := side{w.View, dburl.JDBC{URL: w.URL}.Address(), w.Schema}, table{name: w.Table}
	for _, source := range c.config.Sources {
		if source.SQLite != nil || source.InboxOnly() {
			continue
		}
		view, err := observe(ctx, source)
		if err != nil {
			if ctx.Err() == nil {
				c.log.Warn("cannot check whether a source reads "+app.describe(t), "source", source.Name, "error", err)
			}
			return
		}
		// A proxy can have sent the statements of the view to a replica.
		if result := compareTable(app, side{View: view, schema: source.PostgresSchema()}, t); result == same || result == inconclusive && app.readOnly() {
			return
		}
	}
	c.log.Warn("the application has written a row that no source of this Outrider is known to read: "+app.describe(t),
		"hint", "add a source for that database to outrider.embedded.file, or run a separate relay for it")
}

func (s side) describe(t table) string {
	schema, kind := s.locate(t)
	if kind == "" {
		return "no table " + t.name + " at " + s.describeSchema(schema)
	}
	return t.name + " at " + s.describeSchema(schema)
}

func (s side) describeSchema(schema string) string {
	if schema = cmp.Or(schema, "none"); s.View["database"] == "" {
		return fmt.Sprintf("%s (server %s:%s, database %s)", s.address, s.View["hostname"], s.View["port"], schema)
	}
	return fmt.Sprintf("%s (database %s, schema %s)", s.address, s.View["database"], schema)
}
