package connector

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// source is the captured table. DSN is empty if it must come from the environment.
type source struct {
	config.CaptureOptions
	Dialect                                  outrider.Dialect
	DSN, Table, OwnSchema                    string
	ID, Route, Key, Type, Payload, Timestamp string
	HeaderColumns                            []string
}

// Scheme is that of the DSN, and also the key of the database's block.
func (s source) Scheme() string {
	if s.Dialect == outrider.MySQL {
		return "mysql"
	}
	return "postgres"
}

func (c *conversion) source(ctx context.Context) error {
	option := "topic.prefix"
	if c.version <= last1x {
		option = "database.server.name"
	}
	// The name is read only if a record contains it, so that it does not require a variable otherwise.
	prefix := markVariables(c.values[option])
	c.table = table{settings: c.settings, dialect: c.Source.Dialect, db: c.options.DB, prefix: prefix}
	if err := c.table.choose(ctx, c.options.Table); err != nil {
		return err
	}
	c.Source.Table, c.Format.SchemaPrefix = c.table.name, c.table.topic(c.table.name)
	c.table.prefixOption = option
	if c.raw(option) == "" {
		c.warn("%s is missing, so Debezium %s would not start this connector; the __debezium.context headers were omitted", option, c.version)
	} else if c.version >= 302 && c.flag("extended.headers.enabled", true) {
		c.Format.LogicalName = c.deferred(option, "")
		if c.version < 304 {
			c.Format.OmitHeaders = []string{"__debezium.context.runId"}
		}
	}
	c.database()
	c.start()
	return nil
}

// mysqlTLSModes maps the values of database.ssl.mode that require encryption.
var mysqlTLSModes = map[string]string{
	"required": "REQUIRED", "trust": "REQUIRED", "verify_ca": "VERIFY_CA", "verify-ca": "VERIFY_CA",
	"verify_identity": "VERIFY_IDENTITY", "verify-full": "VERIFY_IDENTITY",
}

func (c *conversion) database() {
	external := c.raw("database.password")+c.raw("database.sslpassword") != ""
	const required = "${}"
	part := func(name, fallback string) string {
		value := cmp.Or(c.raw("database."+name), fallback)
		if strings.Contains(value, "${") {
			external, value = true, strings.ToUpper(name)
		}
		return value
	}
	s := &c.Source
	collides := strings.HasSuffix("."+s.Table, ".outbox_events") || strings.Contains(c.table.pattern, "outbox_events")
	query, port := url.Values{}, "5432"
	var database string
	if s.Dialect == outrider.MySQL {
		port = "3306"
		if database, _, _ = strings.Cut(s.Table, "."); isDeferred(database) || database == s.Table {
			external, database = true, "DBNAME"
		}
		if collides {
			database = "outrider"
			c.warn("Outrider's own table is also named outbox_events, so the DSN must name another database on the same server; create the database outrider")
		}
		if mode := strings.ToLower(c.raw("database.ssl.mode")); mysqlTLSModes[mode] != "" {
			query.Set("ssl-mode", mysqlTLSModes[mode])
		}
		if names := c.rest("database.ssl."); len(names) > 0 {
			c.warn("%q cannot be converted; add PEM files under mysql.tls", names)
		}
	} else {
		database = part("dbname", required)
		for _, name := range []string{"sslmode", "sslrootcert", "sslcert", "sslkey"} {
			if value := part(name, ""); value != "" {
				query.Set(name, value)
			}
		}
		if s.OwnSchema = c.options.Schema; s.OwnSchema == "" && collides {
			s.OwnSchema = "outrider"
			c.warn("Outrider's own table is also named outbox_events, so the configuration puts Outrider's tables in the schema outrider")
		}
	}
	dsn := url.URL{Scheme: s.Scheme(), User: url.User(part("user", required)), Path: "/" + database,
		Host: net.JoinHostPort(strings.Trim(part("hostname", required), "[]"), part("port", port)), RawQuery: query.Encode()}
	if external {
		c.variable("OUTRIDER_DB", dsn.String()+" with its password")
	} else {
		s.DSN = dsn.String()
	}
}

const overlap = "run migrate up before you stop the connector, and let the connector catch up; events written in between are sent twice"

func (c *conversion) start() {
	s := &c.Source
	if s.Start = c.options.Start; s.Dialect == outrider.MySQL {
		c.startTrigger()
	} else {
		c.startLog()
	}
	if s.Start == "snapshot" {
		c.warn("existing rows are copied in the order of table.order, a creation time or the ID; if the IDs are random, set table.order before you run migrate up")
		if option := "snapshot.select.statement.overrides"; c.isSet(option) {
			c.differs(option, "Outrider copies all existing rows")
		}
	}
	switch option := "snapshot.mode"; strings.ToLower(c.values[option]) {
	case "always":
		c.differs(option, "Debezium sends all rows again at each start; Outrider sends each row once")
	case "initial_only":
		c.differs(option, "Debezium stops after the existing rows; Outrider sends new rows")
	}
}

func (c *conversion) startTrigger() {
	if c.Source.Start == "slot" {
		c.refuse("--start", "MySQL has no slot to continue; use now or snapshot")
	}
	c.differs("connector.class", "Outrider captures rows with an AFTER INSERT trigger instead of the binary log: it must connect to the primary, "+
		"each insert also writes a copy, overlapping transactions can be sent out of commit order, and there is no schema change topic")
	if c.Source.Start = cmp.Or(c.Source.Start, "now"); c.Source.Start == "now" {
		c.warn("a binary log position cannot be continued, so capture starts now: %s", overlap)
	}
}

// startLog continues the connector's slot if that is possible and takes nothing from other tables.
func (c *conversion) startLog() {
	s := &c.Source
	var option, obstacle string
	if plugin := cmp.Or(c.resolved("plugin.name"), "decoderbufs"); !strings.EqualFold(plugin, "pgoutput") {
		option, obstacle = "plugin.name", "Outrider cannot continue a slot that uses "+plugin
	}
	for _, name := range []string{"slot.drop.on.stop", "slot.drop_on_stop"} {
		if c.isSet(name, "false") {
			option, obstacle, c.read[name] = name, "the connector drops its slot when it stops", true
		}
	}
	switch {
	case s.Start == "slot" && option != "":
		c.refuse(option, "%s; use --start now, and run migrate up before stopping the connector", obstacle)
	case s.Start != "":
	case option != "":
		s.Start = "now"
		c.warn("%s: %s, so capture starts now with a new slot: %s; then drop the old slot if it remains", c.spelled(option), obstacle, overlap)
	case c.table.shared:
		s.Start = "now"
		c.warn("Debezium may need its slot for other tables, so capture starts now with a new slot: %s; use --start slot to continue its slot instead", overlap)
	default:
		s.Start = "slot"
	}
	if s.Start == "slot" {
		s.Slot, s.Publication = c.deferred("slot.name", "debezium"), c.deferred("publication.name", "dbz_publication")
	}
}
