package state

import (
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// Text sets a column to as much of a message as its length and its character set can hold.
func (c *Change) Text(column, text string) *Change {
	if column == "" {
		return c
	}
	return c.Set(column, `?`, c.m.FitCharset(column, FitText(c.m.Columns[column], text)))
}

// FitText cleans a message and truncates it to the length of a column. For a JSON column, it returns a JSON string.
func FitText(c *sqldb.Column, text string) string {
	length := store.MaxMessage
	if c.Length > 0 {
		length = min(length, c.Length)
	}
	if text = Truncate(store.CleanText(text), length); c.IsJSON() {
		return jsonString(text)
	}
	return text
}

// Truncate limits a string to a number of characters.
func Truncate(s string, length int) string {
	for i := range s {
		if length == 0 {
			return s[:i]
		}
		length--
	}
	return s
}
