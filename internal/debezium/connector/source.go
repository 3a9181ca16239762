package connector

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
)

// source is the captured table. DSN is empty if it must come from the environment.
type source struct {
	config.CaptureOptions
	DSN, Table, OwnSchema                    string
	ID, Route, Key, Type, Payload, Timestamp string
	HeaderColumns                            []string
}

func (c *conversion) source() {
	c.table()
	c.database()
	c.start()
	prefix := c.text("topic.prefix", c.text("database.server.name", ""))
	c.Format.SchemaPrefix = prefix + "." + c.Source.Table
	if prefix == "" {
		c.refuse("topic.prefix", "is required")
	}
	if c.flag("extended.headers.enabled", true) {
		c.Format.LogicalName = prefix
	}
	if slices.Contains(c.list("skipped.operations"), "c") {
		c.refuse("skipped.operations", "skips inserts, which are the events")
	}
	c.choice("time.precision.mode", "adaptive", "adaptive_time_microseconds")
	c.choice("binary.handling.mode", "bytes")
	c.choice("schema.name.adjustment.mode", "none")
	c.choice("field.name.adjustment.mode", "none")
	c.choice("provide.transaction.metadata", "false")
	c.choice("exactly.once.support", "requested")
}

var tableName = regexp.MustCompile(`^[\pL\pN_ -]+\.[\pL\pN_ -]+$`)

func (c *conversion) table() {
	listed := c.text("table.include.list", c.text("table.whitelist", ""))
	listed = strings.Trim(strings.NewReplacer(`\.`, ".", "[.]", ".").Replace(listed), "^$")
	switch name := cmp.Or(c.options.Table, listed); {
	case !tableName.MatchString(name):
		c.refuse("table.include.list", "%q is not the name of one table; select the outbox with --table SCHEMA.TABLE", name)
	case !strings.EqualFold(name, listed) && c.options.Start == "":
		c.refuse("table.include.list", "can include other tables, which Outrider will not send; "+
			"use --start now if Debezium still needs its slot for them, and otherwise --start slot")
	default:
		c.Source.Table = name
	}
}

func (c *conversion) database() {
	external := c.raw("database.password")+c.raw("database.sslpassword") != ""
	part := func(name, fallback string) string {
		value := cmp.Or(c.raw("database."+name), fallback)
		if strings.Contains(value, "${") {
			external, value = true, strings.ToUpper(name)
		}
		return value
	}
	query := url.Values{}
	for _, name := range []string{"sslmode", "sslrootcert", "sslcert", "sslkey"} {
		if value := part(name, ""); value != "" {
			query.Set(name, value)
		}
	}
	c.Source.OwnSchema = c.options.Schema
	if c.Source.OwnSchema == "" && strings.HasSuffix(c.Source.Table, ".outbox_events") {
		c.Source.OwnSchema = "outrider"
		c.warn("Outrider's own table is also named outbox_events, so the configuration puts Outrider's tables in the schema outrider")
	}
	const required = "${}"
	dsn := url.URL{Scheme: "postgres", User: url.User(part("user", required)), Path: "/" + part("dbname", required),
		Host: net.JoinHostPort(strings.Trim(part("hostname", required), "[]"), part("port", "5432")), RawQuery: query.Encode()}
	if external {
		c.variable("OUTRIDER_DB", dsn.String()+" with its password")
	} else {
		c.Source.DSN = dsn.String()
	}
}

func (c *conversion) start() {
	s := &c.Source
	s.Start = cmp.Or(c.options.Start, "slot")
	s.Slot, s.Publication = c.text("slot.name", "debezium"), c.text("publication.name", "dbz_publication")
	c.choice("snapshot.mode", "initial", "no_data", "never", "when_needed", "exported")
	if s.Start == "snapshot" {
		c.warn("existing rows are copied in the order of table.order, a creation time or the ID; if the IDs are random, set table.order before you run migrate up")
	}
	const advice = "use --start now, and run migrate up before stopping the connector"
	if plugin := c.text("plugin.name", "decoderbufs"); plugin != "pgoutput" && s.Start == "slot" {
		c.refuse("plugin.name", "cannot continue a %q slot; %s", plugin, advice)
	}
	if c.flag("slot.drop.on.stop", false) && s.Start == "slot" {
		c.refuse("slot.drop.on.stop", "leaves no slot to continue; %s", advice)
	}
}
