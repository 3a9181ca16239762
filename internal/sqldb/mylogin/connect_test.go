package mylogin

import (
	"strings"
	"testing"
)

func TestDSN(t *testing.T) {
	c, err := ParseDSN("mysql://u:p%40ss@db.internal/shop?tls=skip-verify")
	if err != nil || c.User != "u" || c.Passwd != "p@ss" || c.Addr != "db.internal:3306" || c.DBName != "shop" || c.TLSConfig != "skip-verify" {
		t.Errorf("%+v, %v", c, err)
	}
	if c, err = ParseDSN("mariadb://u@[::1]:3307/shop"); err != nil || c.Addr != "[::1]:3307" {
		t.Errorf("%+v, %v", c, err)
	}
	if c, err = ParseDSN("mysql://u@/shop?socket=/run/mysqld.sock"); err != nil || c.Net != "unix" || c.Addr != "/run/mysqld.sock" {
		t.Errorf("%+v, %v", c, err)
	}
	for _, bad := range []string{"", "postgres://u@h/d", "mysql://u:s3cr3t@h", "mysql://u:s3cr3t@h:x/d", "mysql://u:s3cr3t@h/d?timeout=never", "u:s3cr3t@tcp(h)/d"} {
		if c, err := ParseDSN(bad); err == nil || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%s: %+v, %v", bad, c, err)
		}
	}
}
