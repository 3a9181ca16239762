package dburl

import (
	"strings"
	"testing"
)

func TestNodeSettings(t *testing.T) {
	const base = "postgres://app:secret@db/shop"
	for _, c := range []struct {
		env, query, want string
		onlyNodeVerifies bool
	}{
		{"", "", "", false},
		{"", "?sslmode=no-verify", "?sslmode=require", false},
		{"", "?ssl=no-verify", "?sslmode=require", false},
		{"", "?sslmode=no-verify&sslrootcert=ca.pem&x=1", "?sslmode=require&x=1", false},
		{"no-verify", "", "?sslmode=require", false},
		{"no-verify", "?sslmode=disable", "?sslmode=disable", false},
		{"no-verify", "?sslmode=verify-full", "?sslmode=verify-full", false},
		{"", "?uselibpqcompat=true&sslmode=require", "?sslmode=require", false},
		{"", "?uselibpqcompat=false&sslmode=require", "?sslmode=require", true},
		{"", "?ssl=1", "?sslmode=verify-full", false},
		{"", "?ssl=true", "?sslmode=verify-full", false},
		{"", "?sslmode=require", "?sslmode=require", true},
		{"", "?sslmode=prefer", "?sslmode=prefer", true},
		{"", "?sslmode=verify-ca", "?sslmode=verify-ca", true},
		{"", "?sslrootcert=ca.pem", "?sslrootcert=ca.pem", true},
		{"require", "", "", true},
		{"require", "?uselibpqcompat=true", "", true},
		{"", "?sslmode=no-verify\r", "?sslmode=require\r", false},
	} {
		t.Setenv("PGSSLMODE", c.env)
		if got := Translate(base+c.query, Options{}); got != base+c.want {
			t.Errorf("%q with %q: got %q", c.query, c.env, got)
		}
		if got := VerifyAsNode(base + c.query); (got != base+c.query) != c.onlyNodeVerifies || c.onlyNodeVerifies && !strings.Contains(got, "sslmode=verify-full") {
			t.Errorf("%q with %q: VerifyAsNode returns %q", c.query, c.env, got)
		}
	}
	t.Setenv("PGSSLMODE", noVerify)
	for dsn, want := range map[string]string{
		"mysql://app@db/shop?a=b+c":                   "mysql://app@db/shop?a=b+c",
		"jdbc:postgresql://db/shop?sslmode=no-verify": "postgresql://db/shop?sslmode=no-verify",
	} {
		if got := Translate(dsn, Options{}); got != want {
			t.Errorf("%s: got %s", dsn, got)
		}
	}
}
