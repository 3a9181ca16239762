package combined

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// TestRDSIAM gives every Outrider process only an address that requires IAM tokens.
func TestRDSIAM(t *testing.T) {
	t.Parallel()
	for _, v := range []variant{{Kind: logCapture, Dialect: "postgres", Archive: "table", Copies: []string{"debezium"}}, {Kind: tasks, Dialect: "mysql", Archive: "table"}} {
		t.Run(v.Dialect, func(t *testing.T) {
			t.Parallel()
			s := &scenario{deployment: newDeployment(t, v, (*deployment).useRDS), want: states{}}
			s.startPaused()
			s.cleanUp()
			want := v.Dialect + ".aws: the credentials come from role arn:aws:iam::123456789012:role/relay, assumed with access keys (usable for "
			if report := s.remote(access.Viewer, "doctor").want(t, 0); !strings.Contains(report, want) || incompleteCheck.MatchString(report) {
				t.Errorf("doctor does not report the credentials:\n%s", report)
			}
			if shown := s.run(grants.Viewer, "config", "explain"); strings.Contains(shown, externalID) || !strings.Contains(shown, "assume_role") {
				t.Errorf("config explain:\n%s", shown)
			}

			s.settings.ExternalID = "revoked"
			s.writeConfigurations()
			if r := s.local(grants.Relay, "doctor"); r.code != 1 || !strings.Contains(r.stdout, "CRITICAL aws-credentials-unavailable") {
				t.Errorf("with a role that cannot be assumed: %v", r)
			}
			if r := s.remote(access.Admin, "reload"); r.code == 0 || !strings.Contains(r.String(), "AccessDenied") {
				t.Errorf("a reload did not use the changed block: %v", r)
			}
			s.settings.ExternalID, s.settings.Region = externalID, "us-east-2"
			s.writeConfigurations()
			if r := s.local(grants.Viewer, "status"); r.code == 0 || !strings.Contains(r.stderr, "rds-db:connect") || strings.Contains(r.String(), "X-Amz") {
				t.Errorf("with a token for another region: %v", r)
			}
		})
	}
}

func (d *deployment) useRDS() {
	s := &d.settings
	s.RDS, s.Region, s.ExternalID = startRDS(d.t, d.db.Dialect, d.db.url.Host, d.authority.Server("localhost")), rdsRegion, externalID
	s.AdminPort, s.MetricsPort = testdb.AssignedPort(d.t), testdb.AssignedPort(d.t)
	if d.db.Dialect != "mysql" {
		return
	}
	for _, role := range roles { // the mock logs in without a password
		d.db.exec(superuser, "alter user %s identified by ''", d.db.user(role))
		address := *d.db.url
		address.User = url.User(d.db.user(role))
		c, err := alldrivers.Link(config.Adhoc(address.String(), ""))
		check(d.t, err)
		connection, _, err := drivers.OpenDB(c.Sources[0])
		check(d.t, err)
		d.t.Cleanup(func() { connection.Close() })
		d.db.connections[role] = connection
	}
}

// IAMDSN is DSN with the address of the mock, with TLS and without the password.
func (s settings) IAMDSN() (string, error) {
	u, err := url.Parse(s.DSN)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s://%s@%s%s?sslmode=verify-full&sslrootcert=%s", u.Scheme, u.User.Username(), s.RDS, u.Path, s.CAFile), nil
}
