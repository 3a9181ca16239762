package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestStatusValues(t *testing.T) {
	for status, want := range map[string]string{
		`pending: NEW`:                  `NEW []`,
		`pending: [NEW]`:                `NEW []`,
		`pending: [NEW, RETRY, "NULL"]`: `NEW [RETRY NULL]`,
		`pending: [NEW, null]`:          `"NULL" in quotes`,
		`pending: [[NEW]]`:              `status.pending: is `,
		`pending: []`:                   `status.pending: has no value; enter`,
		`pending: null`:                 `status.pending: has no value; enter`,
		`published: null`:               `status.published: has no value; enter`,
		`column: null`:                  `status.column: has no value; enter`,
	} {
		c, err := Parse("f", []byte("sources: [{name: s, sqlite: {path: a.db}, table: {name: t, status: {"+status+"}}}]\ndestinations: [{name: d, log: {}}]\n"), environment)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(c.Sources[0].Table.Status.Pending, " ", c.Sources[0].Table.AlsoPending)
		}
		if !strings.Contains(got, want) || strings.Contains(got, "remove the key") {
			t.Errorf("%s: got %s, want %s", status, got, want)
		}
	}
}

// The database may know no names, as MySQL without its time zone tables.
func TestOpenZoneRecommendsNoName(t *testing.T) {
	_, err := Parse("f", []byte("sources:\n- name: shop\n  mysql: {dsn: 'mysql://h/d'}\n  table:\n    name: t\n    zone:\n"), environment)
	if err == nil || !strings.Contains(err.Error(), "an offset such as +09:00, or a name that the database knows") {
		t.Errorf("got %v", err)
	}
}

func TestDestinationRefusesKeysOfTasks(t *testing.T) {
	for key, value := range map[string]string{"claim_order": "[priority desc]", "max_attempts": "n", "max_retries": "n"} {
		_, err := Parse("f", []byte("sources: [{name: s, sqlite: {path: a.db}, table: {name: t, "+key+": "+value+"}}]\ndestinations: [{name: d, log: {}}]\n"), environment)
		if err == nil || !strings.Contains(err.Error(), "table."+key+": applies only to tasks") {
			t.Errorf("%s: got %v", key, err)
		}
	}
}
