package compat

import (
	"crypto/rand"
	"net/url"
	"strings"
)

// restrict creates a database user for relays and operator commands, and returns its name.
// It has no privileges until grant is called. SQLite has no users.
func (d *deployment) restrict() (user string) {
	d.t.Helper()
	dsn, err := url.Parse(d.dsn)
	d.check(err)
	user = "compat_" + strings.ToLower(rand.Text()[:12])
	var drop string
	switch dsn.Scheme {
	case "postgres":
		d.exec("create role " + user + " login password 'test'")
		drop = "drop owned by " + user + "; drop role " + user
	case "mysql":
		d.exec("create user " + user + " identified by 'test'")
		drop = "drop user " + user
	default:
		return ""
	}
	d.t.Cleanup(func() {
		if _, err := d.db.Exec(drop); err != nil {
			d.t.Error(err)
		}
	})
	dsn.User = url.UserPassword(user, "test")
	d.relayDSN = dsn.String()
	return user
}

// grant runs the statements that a release prints for a source's relay and operator.
// Tests do not repeat it after a migration, because running relays must survive without it.
func (d *deployment) grant(released *build, user, source string, flags ...string) {
	d.t.Helper()
	if user == "" {
		return
	}
	type grants struct {
		Roles []struct{ Statements []string }
	}
	args := append([]string{"migrate", "grants", "--role", "relay=" + user + ",operator=" + user}, flags...)
	for _, role := range query[grants](d, released, source, args...).Roles {
		for _, statement := range role.Statements {
			d.exec(statement)
		}
	}
}
