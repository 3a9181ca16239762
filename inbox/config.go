package inbox

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
)

// Config sets up an Inbox.
type Config struct {
	// Dialect of the consumer's database. Required.
	Dialect outrider.Dialect

	// Schema is the PostgreSQL schema or MySQL database of inbox_events. It is one literal name,
	// without quotes. Default: the connection's.
	Schema string
}

const tableName = "inbox_events"

// table returns the table's name as it appears in SQL.
func (c Config) table() (string, error) {
	switch {
	case c.Schema == "":
		return tableName, nil
	case !utf8.ValidString(c.Schema), strings.ContainsRune(c.Schema, 0):
		return "", fmt.Errorf("inbox: Config.Schema: %q contains invalid UTF-8 or a NUL character", c.Schema)
	case c.Dialect == outrider.Postgres && len(c.Schema) > 63:
		return "", fmt.Errorf("inbox: Config.Schema: %q has %d bytes; PostgreSQL truncates identifiers to 63", c.Schema, len(c.Schema))
	}
	quote := `"`
	if c.Dialect == outrider.MySQL {
		quote = "`"
	}
	return quote + strings.ReplaceAll(c.Schema, quote, quote+quote) + quote + "." + tableName, nil
}

// migrateCommand returns the command that creates the table.
func (c Config) migrateCommand() string {
	const command = "outrider migrate up --set inbox"
	if c.Schema != "" && c.Dialect == outrider.Postgres {
		return command + " --schema " + shellQuote(c.Schema)
	}
	return command
}

// shellQuote quotes a word for a POSIX shell, if it needs that.
func shellQuote(word string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"
	if word != "" && strings.Trim(word, safe) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
