package cli

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
)

func TestDoctorUnderEachRole(t *testing.T) {
	t.Parallel()
	for set, prefix := range map[string]string{"stream": "outbox_", "rows": "outbox_row_"} {
		t.Run(set, func(t *testing.T) {
			t.Parallel()
			onGrantedDatabases(t, map[string]string{"stream": "postgres", "rows": "mysql"}[set], func(t *testing.T, g *grantedDB) {
				if set == "rows" {
					g.exec(t, `create table orders (id bigint primary key, body text, status varchar(20) default 'PENDING')`)
					g.mapping = `table: {name: orders, payload: body, status: {column: status}}`
				}
				g.migrate(t, set, "ops")
				as := func(role grants.Role) []string { return g.as(role, "published: 7d").on }
				g.apply(as(grants.Relay), grants.Relay, grants.Operator, grants.Viewer)

				const noFault = "-privileges-missing -store-unavailable -deliveries-unrecorded"
				wantFindings(t, noFault+" privileges-unverified", as(grants.Viewer)...)
				wantFindings(t, noFault+" -privileges-unverified", as(grants.Relay)...)
				needed := "insert on " + prefix + "relays"
				if set == "stream" && g.dialect == "postgres" {
					wantFindings(t, noFault+" privileges-unverified", as(grants.Operator)...)
					needed = "insert on outbox_server" // the only required privilege that an operator lacks
				} else {
					wantFindings(t, noFault, as(grants.Operator)...)
				}
				g.exec(t, "revoke "+needed+" from "+g.user(grants.Relay))
				wantFindings(t, "privileges-missing -privileges-unverified", as(grants.Relay)...)
			})
		})
	}
}
