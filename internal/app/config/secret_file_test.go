package config

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSecretFileIsFollowedAndRedacted(t *testing.T) {
	dir := t.TempDir()
	write := func(dsn string) {
		if err := os.WriteFile(filepath.Join(dir, "dsn"), []byte(dsn+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("mysql://relay:first@db.test/shop")
	c, err := Parse(filepath.Join(dir, "c.yaml"), []byte(`
sources: [{name: shop, mysql: {dsn: {file: dsn}, tls: {}}}]
destinations: [{name: orders, log: {}}]`), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ content, password string }{{"", "first"}, {"jdbc:mysql://db.test/shop?user=relay&password=first-renewed", "first-renewed"}} {
		write(step.content)
		got, err := c.Sources[0].MySQL.DSNSource().Current(t.Context())
		if err != nil || got != "mysql://relay:"+step.password+"@db.test/shop?ssl-mode=VERIFY_IDENTITY" {
			t.Errorf("content %q: %s, %v", step.content, got, err)
		}
		if shown := c.Redact(step.password); shown != Redacted {
			t.Errorf("shown as %s", shown)
		}
	}
}
