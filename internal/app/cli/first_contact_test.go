package cli

import (
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

func TestOwnEventsTableSuggestsAdopt(t *testing.T) {
	t.Parallel()
	onManualDatabases(t, func(t *testing.T, _, dsn string) {
		runManualSQL(t, dsn, doctest.Block{Code: "create table outbox_events (id bigint primary key, status varchar(20), payload text)"})
		check := func(commands ...string) {
			for _, command := range commands {
				out := call(t, nil, append(strings.Fields(command), "--db", dsn)...)
				if !strings.Contains(out, "outrider adopt --table outbox_events --db ") || strings.Contains(out, "--db DSN") {
					t.Error(out)
				}
			}
		}
		check("status", "migrate status", "migrate up")
		mustRun(t, "migrate", "up", "--set", "rows", "--db", dsn)
		check("status", "migrate up")
		wantOutput(t, mustRun(t, "migrate", "status", "--db", dsn), "rows: version ")
	})
}

func TestURLsOfOtherClientsReachTheSameDatabase(t *testing.T) {
	t.Parallel()
	onManualDatabases(t, func(t *testing.T, dialect, dsn string) {
		mustRun(t, "migrate", "up", "--db", dsn)
		u, err := url.Parse(dsn)
		if err != nil {
			t.Fatal(err)
		}
		password, _ := u.User.Password()
		jdbc := "://" + u.Host + u.Path + "?" + url.Values{"user": {u.User.Username()}, "password": {password}}.Encode()
		rest := strings.TrimPrefix(dsn, u.Scheme)
		for _, other := range map[string][]string{
			"postgres": {"jdbc:postgresql" + jdbc + "&currentSchema=public&reWriteBatchedInserts=true&targetServerType=primary", "postgresql+psycopg2" + rest,
				"postgresql" + rest + "&schema=public&connection_limit=5"},
			"mysql":  {"jdbc:mysql" + jdbc + "&serverTimezone=Asia/Seoul&characterEncoding=UTF-8&allowPublicKeyRetrieval=true", "mysql+pymysql" + rest},
			"sqlite": {"jdbc:" + dsn},
		}[dialect] {
			mustRun(t, "status", "--db", other) // fails in a database without the tables
			if dialect != "sqlite" {
				mustRun(t, "status", "-c", writeConfig(t, "sources: [{name: a, "+dialect+": {dsn: '"+other+"'}}]\ndestinations: [{name: d, log: {}}]"))
			}
		}
	})
}
