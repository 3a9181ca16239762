package debezium

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
)

// column converts PostgreSQL's text output to the value that Debezium would read.
type column struct {
	schema
	parse func(string) (string, error) // nil keeps the text
}

func newColumn(c config.DebeziumColumn) (*column, error) {
	col := columnOfType(c)
	col.optional, col.labels = c.Optional, c.Labels
	var err error
	if c.Default != nil {
		col.fallback, err = col.read(string(*c.Default), true)
	}
	return col, err
}

func columnOfType(c config.DebeziumColumn) *column {
	logical := func(k kind, name string) schema { return schema{kind: k, name: "io.debezium." + name, version: "1"} }
	switch c.Type {
	case "json":
		return &column{schema: logical(kindString, "data.Json")}
	case "uuid":
		return &column{schema: logical(kindString, "data.Uuid")}
	case "enum":
		return &column{schema: logical(kindString, "data.Enum")}
	case "date":
		return &column{logical(kindInt32, "time.Date"), sinceEpoch(time.DateOnly, func(t time.Time) int64 { return t.Unix() / 86400 })}
	case "timestamp":
		if c.Precision <= 3 {
			return &column{logical(kindInt64, "time.Timestamp"), sinceEpoch(time.DateTime, time.Time.UnixMilli)}
		}
		return &column{logical(kindInt64, "time.MicroTimestamp"), sinceEpoch(time.DateTime, time.Time.UnixMicro)}
	case "timestamptz":
		return &column{logical(kindString, "time.ZonedTimestamp"), zoned(c.Precision)}
	case "string":
		return &column{schema: schema{kind: kindString}}
	}
	return &column{schema{kind: kind(c.Type)}, kind(c.Type).parse}
}

// read returns the column's default for NULL, as Debezium does.
func (c *column) read(text string, present bool) (value, error) {
	if !present {
		return c.fallback, nil
	}
	if c.parse == nil {
		return value{kind: c.kind, text: text}, nil
	}
	parsed, err := c.parse(text)
	if err != nil {
		return value{}, fmt.Errorf("cannot convert %.60q to %s", text, strings.TrimSpace(string(c.kind)+" "+c.name))
	}
	return value{kind: c.kind, text: parsed}, nil
}

func (k kind) parse(text string) (string, error) {
	bits := 64
	switch k {
	case kindBytes: // capture gives hexadecimal digits, or a UUID
		data, err := hex.DecodeString(strings.ReplaceAll(strings.TrimPrefix(text, `\x`), "-", ""))
		return string(data), err
	case kindBoolean:
		b, err := strconv.ParseBool(text)
		return strconv.FormatBool(b), err
	case kindDouble:
		f, err := strconv.ParseFloat(text, 64)
		return formatDouble(f), err
	case kindInt16:
		bits = 16
	case kindInt32:
		bits = 32
	default:
	}
	n, err := strconv.ParseInt(text, 10, bits)
	return strconv.FormatInt(n, 10), err
}

func sinceEpoch(layout string, count func(time.Time) int64) func(string) (string, error) {
	return func(text string) (string, error) {
		t, err := time.Parse(layout, text)
		return strconv.FormatInt(count(t), 10), err
	}
}

func zoned(precision int) func(string) (string, error) {
	layout := strings.TrimSuffix("2006-01-02T15:04:05."+strings.Repeat("0", precision), ".") + "Z07"
	return func(text string) (string, error) {
		t, err := time.Parse(time.DateTime+"Z07", text)
		if err != nil {
			t, err = time.Parse(time.DateTime+"Z07:00", text)
		}
		return t.UTC().Format(layout), err
	}
}
