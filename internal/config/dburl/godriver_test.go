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
		"app@tcp(db)/shop?tls=true;x":                     "",
	} {
		native, zone := FromGoMySQL(dsn)
		if got := strings.TrimSpace(native + " " + zone); got != cmp.Or(want, dsn) {
			t.Errorf("%s gives %s, want %s", dsn, got, cmp.Or(want, dsn))
		}
	}
}
