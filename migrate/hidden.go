package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// explainHidden replaces a drift error that is caused by missing privileges. MySQL's catalog omits
// the tables on which the user has no privilege, so they appear to have been dropped.
func (m *migrator) explainHidden(ctx context.Context, q querier, s *state, drift error) error {
	if m.Dialect != outrider.MySQL || !errors.Is(drift, ErrDrift) || len(s.drift) == 0 {
		return drift
	}
	var database, account string
	if q.QueryRowContext(ctx, "select database(), current_user()").Scan(&database, &account) != nil {
		return drift
	}
	at := strings.LastIndexByte(account, '@')
	account = backquote(account[:max(at, 0)]) + "@" + backquote(account[at+1:])
	var tables, grants []string
	for _, table := range m.files[s.version()-1].tables {
		missing := func(d difference) bool {
			return d.now == "" && strings.Contains(d.what, " "+table+".") && !m.hiddenByPrivileges(s, d)
		}
		if !slices.ContainsFunc(s.drift, missing) {
			continue
		}
		if _, err := q.ExecContext(ctx, "select 1 from "+table+" limit 0"); err != nil && mysqlDenied.MatchString(err.Error()) {
			tables = append(tables, table)
			grants = append(grants, fmt.Sprintf("grant select, insert, update, delete on %s.%s to %s", backquote(database), table, account))
		}
	}
	if len(tables) == 0 {
		return drift
	}
	return outrider.WithHint(fmt.Errorf("the user %s lacks privileges: SELECT on %s", account, strings.Join(tables, ", ")),
		strings.Join(grants, "; ")+"; a read-only user needs only SELECT; see docs/guides/privileges.md")
}

func backquote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
