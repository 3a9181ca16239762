package drivers

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/secret"
)

// These tests only parse; they open no connection.

func TestRDSDSN(t *testing.T) {
	t.Parallel()
	const token = "db:5432?Action=connect&X-Amz-Credential=id%2F1%2B"
	for dsn, want := range map[string]error{
		"postgres://app@db/shop?sslmode=verify-full":            nil,
		"postgres://app:@db/shop?sslmode=require&":              nil,
		"host=db user=app dbname=shop sslmode=require":          nil,
		"postgres://app@db/shop?sslmode=prefer":                 errRDSTLS,
		"postgres://app@db/shop?sslmode=allow":                  errRDSTLS,
		"postgres://app:pw@db/shop?sslmode=require":             errRDSPassword,
		"postgres://app@db/shop?sslmode=require&password=pw":    errRDSPassword,
		"host=db user=app sslmode=require password = pw":        errRDSPassword,
		"postgres://app@db,standby/shop?sslmode=require":        errRDSAddress,
		"host=/none user=app sslmode=require":                   errRDSAddress,
		"mysql://app@db/shop?tls=true":                          nil,
		"mysql://app@db/shop":                                   errRDSTLS,
		"mysql://app@db/shop?ssl-mode=PREFERRED":                errRDSTLS,
		"mysql://app:pw@db/shop?tls=true":                       errRDSPassword,
		"mysql://db/shop?tls=true":                              errRDSUser,
		"mysql://app@db/shop?tls=true&socket=/none/mysqld.sock": errRDSAddress,
	} {
		parse, isMySQL := parsePostgresForRDS, strings.HasPrefix(dsn, "mysql")
		if isMySQL {
			parse = parseMySQLForRDS
		}
		switch parsed, err := parse(dsn); {
		case !errors.Is(err, want):
			t.Errorf("%s: got %v, want %v", dsn, err, want)
		case err != nil:
		case isMySQL:
			if c, err := mystore.ParseDSN(parsed.withPassword(token)); err != nil || c.Passwd != token || parsed.address != "db:3306" {
				t.Errorf("%s: the token or the address is wrong: %v", dsn, err)
			}
		default:
			if c, err := pgconn.ParseConfig(parsed.withPassword(token)); err != nil || c.Password != token || c.User != parsed.user {
				t.Errorf("%s: the token or the user is wrong: %v", dsn, err)
			}
		}
	}
}

func TestRDSRegion(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"shop.cluster-abc.eu-west-1.rds.amazonaws.com:5432":   "eu-west-1",
		"shop.proxy-abc.US-GOV-WEST-1.rds.amazonaws.com:3306": "us-gov-west-1",
		"shop.abc.rds.cn-north-1.amazonaws.com.cn:5432":       "cn-north-1",
		"shop.global-abc.global.rds.amazonaws.com:5432":       "",
		"shop.abc.rds.global.amazonaws.com.cn:5432":           "",
		"db.example.com:5432":                                 "",
	} {
		if got := rdsRegion(address); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestRDSLoginFollowsTheDSNFile(t *testing.T) {
	t.Parallel()
	for current, want := range map[string]string{"mysql://new@db/shop?tls=true": "new", "mysql://new@other/shop?tls=true": "old", "mysql://new@db/shop": ""} {
		l := rdsLogin{loaded: rdsDSN{address: "db:3306", database: "shop", user: "old"}, parse: parseMySQLForRDS,
			changes: secret.Func(func(context.Context) (string, error) { return current, nil })}
		if got, err := l.latest(t.Context()); got.user != want || (err != nil) != (want == "") {
			t.Errorf("%s: got the user %q, %v", current, got.user, err)
		}
	}
}
