package dburl

import (
	"cmp"
	"strings"
	"testing"
)

func TestFromGoMySQL(t *testing.T) {
	t.Parallel()
	for dsn, want := range map[string]string{
		"app@tcp(db:3307)/shop":                           "mysql://app@db:3307/shop",
		"app:p@ss/w?r:d %@tcp([::1]:1)/shop?tls=true":     "mysql://app:p%40ss%2Fw%3Fr%3Ad%20%25@[::1]:1/shop?tls=true",
		"app@server:pw@tcp(db)/shop?loc=UTC&autocommit=0": "mysql://app%40server:pw@db/shop",
		"app:pw@/shop?parseTime=true&loc=Asia%2FSeoul":    "mysql://app:pw@127.0.0.1/shop Asia/Seoul",
		"app@unix(/run/m.sock)/shop?time_zone='%2B09:00'": "mysql://app@localhost/shop?socket=%2Frun%2Fm.sock +09:00",
		"postgres://app@/shop?host=db":                    "",
		"host=db password=a@/b dbname=shop":               "",
		"sqlite:data@/shop.db":                            "",
		"/shop.db":                                        "",
		"app@tcp(db)/":                                    "mysql://app@db/",
		"app@(db)/shop?ssl-mode=REQUIRED&ssl-ca=/ca.pem":  "mysql://app@db/shop?ssl-ca=%2Fca.pem&ssl-mode=REQUIRED",
		"data/shop.db":                                    "",
	} {
		native, zone, err := FromGoMySQL(dsn)
		if got := strings.TrimSpace(native + " " + zone); err != nil || got != cmp.Or(want, dsn) {
			t.Errorf("%s gives %s, %v; want %s", dsn, got, err, cmp.Or(want, dsn))
		}
	}
}

func TestFromGoMySQLNamesWhatItRefuses(t *testing.T) {
	t.Parallel()
	for dsn, want := range map[string]string{
		"app:hunter2@tunnel(db:3306)/shop":                                  `"tunnel", but custom networks are not supported`,
		"app:hunter2@cloudsql-mysql(project:region:db)/shop?parseTime=true": `"cloudsql-mysql"`,
		"mysql+tcp(db)/shop":                                                `"mysql+tcp"`,
		"app:hunter2@tcp(db)/shop?tls=true;x":                               "invalid parameters",
	} {
		_, _, err := FromGoMySQL(dsn)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s without the password", dsn, err, want)
		}
	}
}
