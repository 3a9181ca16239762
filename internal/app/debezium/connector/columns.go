package connector

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

const (
	binaryMode  = "binary.handling.mode"
	decimalMode = "decimal.handling.mode"
	timeMode    = "time.precision.mode"
)

// use is the part that a column has in a record.
type use struct {
	// types are the supported types, or nil for all. Without a database, the first is assumed, or else a string.
	types []string
	// unsent is set if only the routing reads the column.
	unsent bool
	// additional is set for a header or envelope column, which is sent as text if its type is not supported.
	additional bool
	payload    bool
}

// describe returns the type of the column that an option names.
func (t *table) describe(option, name string, u use) config.DebeziumColumn {
	t.used = appendNew(t.used, name)
	col, exists := t.columns[name]
	if t.columns == nil {
		col.Type, col.Optional, col.Precision = cmp.Or(cmp.Or(u.types...), "string"), u.payload, 6
		if !u.unsent {
			t.assumed = appendNew(t.assumed, name+" "+col.Type)
		}
		return col.DebeziumColumn
	}
	if u.payload && strings.HasPrefix(col.sqlType, "varbinary") {
		col.Type = "bytes"
	}
	if !u.unsent {
		t.applyModes(name, &col)
	}
	switch {
	case !exists:
		t.refuse(option, "table %q has no column %q", t.name, name)
	case col.Type == "" && u.additional && col.sqlType != "generated" && !strings.HasPrefix(col.sqlType, "varbinary"):
		t.differs(option, "column %q (%s) is sent as a string with the database's text, and not in Debezium's form for that type", name, col.sqlType)
		col.Type = "string"
	case col.Type == "" || u.types != nil && !slices.Contains(u.types, col.Type):
		t.refuse(option, "column %q (%s) has a type that is not supported here", name, col.sqlType)
	case !col.resolveDefault() && !u.unsent:
		t.warn("the default of column %q is an expression, and was omitted; compare the schema in a record from Debezium", name)
	}
	if t.dialect == outrider.MySQL && col.Default != nil { // Debezium does not unescape a default
		col.Default = new(config.Literal(strings.ReplaceAll(string(*col.Default), "'", "''")))
	}
	if t.dialect == outrider.Postgres && t.version < 106 { // these versions do not read defaults
		col.Default = nil
	}
	return col.DebeziumColumn
}

// applyModes reads the option, if any, that selects the form of a column's type.
func (t *table) applyModes(name string, col *column) {
	switch {
	case col.Type == "bytes":
		if mode := t.choice(binaryMode, "bytes", "base64", "base64-url-safe", "hex"); mode != "bytes" {
			col.Encoding = mode
		}
	case col.sqlType == "numeric" || col.sqlType == "decimal":
		col.Type = map[string]string{"string": "string", "double": "double"}[t.choice(decimalMode, "precise", "string", "double")]
	case col.Type == "date" || col.Type == "timestamp":
		switch mode := strings.ToLower(t.text(timeMode, "adaptive")); mode {
		case "adaptive", "adaptive_time_microseconds":
		case "connect":
			col.Encoding = mode
		default:
			t.differs(timeMode, "column %q is sent as in the mode adaptive, and not %s", name, mode)
		}
	case t.dialect != outrider.MySQL:
	case col.Type == "json":
		col.Encoding = "binlog"
	case col.sqlType == "bigint unsigned" && t.isSet("bigint.unsigned.handling.mode", "long"):
		t.differs("bigint.unsigned.handling.mode", "column %q is sent as an integer, and not as a Decimal", name)
	case col.sqlType == "tinyint" || col.sqlType == "tinyint(1)":
		if t.version >= 307 {
			col.Type = "int8"
		}
		if col.sqlType == "tinyint(1)" {
			t.warn("column %q is sent as a number; Debezium sends true or false if the binary log declared it as BOOLEAN", name)
		}
	}
}

// reportAssumptions names the columns whose real types could change the records.
func (t *table) reportAssumptions() {
	if t.columns != nil {
		return
	}
	risky := "timestamp, date, binary or decimal"
	if t.dialect == outrider.MySQL {
		risky = "JSON, " + risky
	}
	t.warn("column types were assumed (%s; only the payload is nullable, and none has a default); records differ if one of them is of a %s type, "+
		"and with JsonConverter after any wrong assumption, which can move keys to other partitions; use --db DSN to read the types", strings.Join(t.assumed, ", "), risky)
	if t.dialect == outrider.MySQL {
		t.warn("the payload is sent as MySQL prints it; if its column has the type JSON, Debezium omits the spaces after commas and colons, which Outrider reproduces only with --db")
	}
	for _, mode := range []struct{ option, standard, types string }{
		{timeMode, "adaptive", "date or timestamp"}, {binaryMode, "bytes", "binary"}, {decimalMode, "precise", "numeric or decimal"},
	} {
		if t.isSet(mode.option, mode.standard, "adaptive_time_microseconds") && !t.read[mode.option] {
			t.read[mode.option] = true
			t.warn("%s was not applied; it matters only if one of those columns is of a %s type", t.spelled(mode.option), mode.types)
		}
	}
}
