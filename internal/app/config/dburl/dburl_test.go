package dburl

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestTranslate(t *testing.T) {
	const pg, my = "postgresql://h/shop", "mysql://h/shop"
	for _, test := range [][2]string{
		{"jdbc:postgresql://h:5432/shop?user=app", "postgresql://app@h:5432/shop"},
		{"jdbc:" + pg + "?user=a@b&password=p;@/%26+x", "postgresql://a%40b:p;%40%2F&%20x@h/shop"},
		{"jdbc:postgresql://app@h/shop?password=100%", "postgresql://app:100%25@h/shop"},
		{"jdbc:postgresql://a:1,b:2/shop?targetServerType=master", "postgresql://a:1,b:2/shop?target_session_attrs=primary"},
		{"jdbc:" + pg + "?currentSchema=sales&stringtype=unspecified&ApplicationName=a+b", pg + "?application_name=a%20b&search_path=sales"},
		{"jdbc:" + pg + "?ssl", pg + "?sslmode=verify-full"},
		{"jdbc:" + pg + "?ssl=true&sslmode=verify-ca", pg + "?sslmode=verify-ca"},
		{"jdbc:" + pg + "?ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory", pg + "?sslmode=require"},
		{"jdbc:" + pg + "?socketFactory=x", pg + "?socketFactory=x"},
		{"postgresql+psycopg2://app:p%40@h/shop", "postgresql://app:p%40@h/shop"},
		{"postgresql+asyncpg://h/shop?ssl=require", pg + "?sslmode=require"},
		{"jdbc:" + my, my + "?ssl-mode=PREFERRED"},
		{"jdbc:" + my + "?useSSL=false&serverTimezone=Asia/Seoul&characterEncoding=UTF-8", my + "?ssl-mode=DISABLED"},
		{"jdbc:" + my + "?useSSL=true&connectTimeout=500", my + "?ssl-mode=REQUIRED&timeout=500ms"},
		{"jdbc:" + my + "?useSSL=maybe", my + "?ssl-mode=PREFERRED&useSSL=maybe"},
		{"jdbc:" + my + "?verifyServerCertificate=true", my + "?ssl-mode=VERIFY_IDENTITY"},
		{"jdbc:" + my + "?useSSL=false&sslMode=REQUIRED", my + "?ssl-mode=REQUIRED"},
		{"jdbc:" + my + "?ssl-ca=ca.pem", my + "?ssl-ca=ca.pem"},
		{"jdbc:mariadb://h/shop?user=app&password=a+b&useSsl=true", "mariadb://app:a+b@h/shop?ssl-mode=VERIFY_IDENTITY"},
		{"mysql+pymysql://h/shop?charset=utf8mb4&unix_socket=/s", my + "?socket=%2Fs"},
		{pg + "?schema=Sales&connection_limit=5&sslmode=require", pg + "?search_path=%22Sales%22&sslmode=require"},
		{my + "?pool_timeout=3&sslaccept=strict", my + "?sslaccept=strict"},
		{"mysql2://h/shop?pool=5", my},
		{"jdbc:sqlite:data/shop.db?journal_mode=WAL", "sqlite:data/shop.db"},
	} {
		if got := Translate(test[0], Options{}); got != test[1] {
			t.Errorf("%s:\ngot  %s\nwant %s", test[0], got, test[1])
		}
	}
}

func TestOtherStringsAreUnchanged(t *testing.T) {
	for _, dsn := range []string{
		"", "postgres://h/shop?user=a&b=c+d", "mysql://h/shop?useSSL=true", "host=h dbname=shop",
		"jdbc:oracle:thin:@h", "mysql+pymysql://app:pass?word@h/shop",
	} {
		if got := Translate(dsn, Options{}); got != dsn {
			t.Errorf("%s became %s", dsn, got)
		}
	}
}

func FuzzTranslate(f *testing.F) {
	for _, start := range []string{"jdbc:postgresql://db/shop?ssl=true&user=a", "jdbc:mariadb://db/shop?useSSL=true", "mysql+pymysql://a:b@db"} {
		f.Add(start)
		f.Add(start + testkit.Fill("&p§=%41", 16<<10))
	}
	f.Fuzz(func(t *testing.T, dsn string) {
		testkit.LimitCost(t)
		if native := Translate(dsn, Options{}); native != dsn && strings.HasPrefix(native, "jdbc:") {
			t.Errorf("%.100q becomes %.100q", dsn, native)
		}
		if native, err := (JDBC{URL: dsn}).DSN(TLSFiles{}); err == nil && !strings.Contains(native, "://") {
			t.Errorf("%.100q becomes %.100q", dsn, native)
		}
	})
}
