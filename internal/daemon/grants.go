package daemon

import (
	"cmp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/grants"
	"github.com/outrider-dev/outrider/internal/pglogin"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
)

// Deployment derives the input of migrate grants from a source of c. It does not connect.
func Deployment(c *config.Config, s config.Source) (grants.Deployment, error) {
	r, onlyTasks := s.Retention, s.Table == &rowstore.OutboxTasks
	d := grants.Deployment{Dialect: s.Dialect(), Features: map[grants.Feature]bool{
		grants.Outbox:     !onlyTasks,
		grants.Tasks:      onlyTasks || r != nil && r.Tasks != nil || !s.TasksOnly() && len(c.WorkersOf(s.Name)) > 0,
		grants.Ops:        r != nil || s.Operations != nil || s.Captured != nil,
		grants.Retention:  r != nil,
		grants.Inbox:      r != nil && r.Inbox > 0,
		grants.Insert:     s.Heartbeat != nil,
		grants.Doorbell:   s.Postgres != nil && s.Postgres.Doorbell,
		grants.Capture:    s.Captured != nil,
		grants.LogCapture: s.Captured != nil && s.Capture == "log",
	}}
	if s.Captured != nil {
		d.Captured = s.Captured.Name
	}
	if !onlyTasks {
		d.Table = s.Table
	}
	switch {
	case s.MySQL != nil:
		parsed, err := mystore.ParseDSN(s.MySQL.DSN.Reveal())
		if err != nil {
			return d, err
		}
		d.Database = parsed.DBName
	case s.Postgres != nil:
		parsed, err := pgconn.ParseConfig(s.Postgres.DSN.Reveal())
		if err != nil || pglogin.HasUnescapedPassword(s.Postgres.DSN.Reveal()) {
			return d, pgstore.ErrDSN
		}
		d.Database, d.Schema = cmp.Or(parsed.Database, parsed.User), firstSchema(parsed.RuntimeParams)
	}
	return d, nil
}

// firstSchema returns the first named schema of a DSN's search_path, or "".
func firstSchema(parameters map[string]string) string {
	_, option, _ := strings.Cut(parameters["options"], "search_path=")
	option, _, _ = strings.Cut(option, " ")
	for name := range strings.SplitSeq(cmp.Or(parameters["search_path"], option), ",") {
		if name = strings.TrimSpace(name); !strings.HasPrefix(name, `"`) {
			name = strings.ToLower(name)
		}
		if name = strings.Trim(name, `"`); name != "$user" {
			return name
		}
	}
	return ""
}
