package config

import (
	"errors"
	"strings"
	"testing"
)

// The default would be a value that the table does not use, so nothing would be sent.
func TestEmptyStatusValueAsksForTheTablesValue(t *testing.T) {
	for _, entry := range []string{"pending:", "publishing:", "published:", "failed:", "discarded:"} {
		file := "destinations: [{name: d, log: {}}]\nsources:\n- name: s\n  sqlite: {path: a.db}\n  table:\n    name: t\n    status:\n      " + entry + "\n"
		_, err := Parse("f", []byte(file), environment)
		var invalid *Error
		if !errors.As(err, &invalid) || len(invalid.Problems) != 1 || !strings.Contains(err.Error(), " rows") || strings.Contains(err.Error(), "default") {
			t.Errorf("%s %v", entry, err)
		}
	}
}
