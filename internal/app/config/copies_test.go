package config

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestCopySchemaNames(t *testing.T) {
	t.Parallel()
	for _, test := range [][3]string{
		{"outrider", "outbox", "outrider_outbox_copies"},
		{"shop", "shop.outbox", "shop_outbox_copies"},
	} {
		if got := copySchema(test[0], test[1]); got != test[2] {
			t.Errorf("copySchema(%q, %q) = %q, want %q", test[0], test[1], got, test[2])
		}
	}
	seen := map[string]string{}
	for _, table := range []string{"a_b", "a.b", "A_b", strings.Repeat("é", 40), strings.Repeat("x", 60) + "1", strings.Repeat("x", 60) + "2"} {
		name := copySchema("outrider", table)
		if seen[name] != "" || len(name) > 63 || unusualInName.MatchString(name) {
			t.Errorf("table %q gets the schema %q, which is invalid or belongs to %q", table, name, seen[name])
		}
		seen[name] = table
	}
}

func TestCopiesAlwaysExpire(t *testing.T) {
	t.Parallel()
	retentionOf := func(block string) *Retention {
		c, err := Parse("f.yaml", []byte("sources: [{name: s, postgres: {dsn: 'postgres:///x'}, table: {name: t}"+block+"}]\n"+
			"destinations: [{name: a, log: {}}, {name: b, log: {}}]"), nil)
		if err != nil {
			t.Fatal(err)
		}
		c.SplitDestinations(func(Source) string { return "b" })
		if moved := c.DestinationsOf("s.copies"); len(moved) != 1 || moved[0].Name != "a" {
			t.Fatalf("the derived source has the destinations %v, want a", moved)
		}
		return c.Sources[1].Retention
	}
	explicit := retentionOf(", retention: {published: 24h, discarded: 24h}")
	for _, block := range []string{"", ", retention: {inbox: 1h, archive: {table: true}}"} {
		if got := retentionOf(block); !reflect.DeepEqual(got, explicit) {
			t.Errorf("%q gives %+v, want %+v", block, got, explicit)
		}
	}
	if got := retentionOf(", retention: {payloads: 48h}"); got.Payloads != 48*time.Hour || got.Published <= got.Payloads {
		t.Errorf("got %+v, want erasure after two days, and deletion after that", got)
	}
}
