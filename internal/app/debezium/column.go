package debezium

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// column converts a database's text output to the value that Debezium would read.
type column struct {
	schema
	parse func(string) (string, error) // nil keeps the text
	// unit is the length of one unit of a date or time that a header shows as text. It is 0 for other columns.
	unit time.Duration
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
	switch c.Encoding {
	case "connect":
		return connectTime(c.Type)
	case "binlog":
		return &column{schema: logical(kindString, "data.Json"), parse: binlogJSON}
	case "base64", "base64-url-safe", "hex":
		return &column{schema: schema{kind: kindString}, parse: func(text string) (string, error) {
			data, err := kindBytes.parse(text)
			return binaryEncodings[c.Encoding]([]byte(data)), err
		}}
	}
	switch c.Type {
	case "json":
		return &column{schema: logical(kindString, "data.Json")}
	case "uuid":
		return &column{schema: logical(kindString, "data.Uuid")}
	case "enum":
		return &column{schema: logical(kindString, "data.Enum")}
	case "date":
		return &column{schema: logical(kindInt32, "time.Date"), parse: sinceEpoch(time.DateOnly, epochDay)}
	case "timestamp":
		if c.Precision <= 3 {
			return &column{schema: logical(kindInt64, "time.Timestamp"), parse: sinceEpoch(time.DateTime, time.Time.UnixMilli)}
		}
		return &column{schema: logical(kindInt64, "time.MicroTimestamp"), parse: sinceEpoch(time.DateTime, time.Time.UnixMicro)}
	case "timestamptz":
		return &column{schema: logical(kindString, "time.ZonedTimestamp"), parse: zoned(c.Precision)}
	case "string", "":
		return &column{schema: schema{kind: kindString}}
	}
	return &column{schema: schema{kind: kind(c.Type)}, parse: kind(c.Type).parse}
}

var binaryEncodings = map[string]func([]byte) string{
	"base64": base64.StdEncoding.EncodeToString, "base64-url-safe": base64.URLEncoding.EncodeToString, "hex": hex.EncodeToString,
}

func epochDay(t time.Time) int64 { return t.Unix() / 86400 }

// connectTime is a date or timestamp as one of Kafka Connect's own logical types.
func connectTime(columnType string) *column {
	const prefix = "org.apache.kafka.connect.data."
	if columnType == "date" {
		return &column{schema{kind: kindInt32, name: prefix + "Date", version: "1"}, sinceEpoch(time.DateOnly, epochDay), 24 * time.Hour}
	}
	return &column{schema{kind: kindInt64, name: prefix + "Timestamp", version: "1"}, sinceEpoch(time.DateTime, time.Time.UnixMilli), time.Millisecond}
}

// simpleHeader is the result of Kafka Connect's SimpleHeaderConverter, which chooses the form of a time by its value.
func (c *column) simpleHeader(v value) string {
	if v.kind == kindBytes {
		return base64.StdEncoding.EncodeToString([]byte(v.text))
	}
	if c.unit == 0 || v.kind == kindNull {
		return v.text
	}
	const day = 86_400_000
	count, _ := strconv.ParseInt(v.text, 10, 64) // parse printed it
	millis, layout := count*c.unit.Milliseconds(), "2006-01-02T15:04:05.000Z"
	if millis < day {
		layout = "15:04:05.000Z"
	} else if millis%day == 0 {
		layout = time.DateOnly
	}
	return time.UnixMilli(millis).UTC().Format(layout)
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
	case kindInt8:
		bits = 8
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
		if err != nil {
			t, err = time.Parse(time.DateTime, text) // MySQL, in UTC
		}
		return t.UTC().Format(layout), err
	}
}
