package compat

import (
	"fmt"
	"os"
	"regexp"
	"testing"
)

// The release gives each table a second destination, which filters events. It therefore writes copies
// of the adopted rows and delivery records with different outcomes. On MySQL, it uses the stream layout.
func TestUpgradeSeveralDestinations(t *testing.T) {
	t.Parallel()
	onReleases(t, migrationsSince(thirdRelease), func(t *testing.T, released *build) {
		for _, database := range []string{"Postgres", "MySQL"} {
			t.Run(database, func(t *testing.T) {
				t.Parallel()
				d := newDeployment(t, database)
				addAuditDestinations(d)
				migrate := func(b *build) string {
					d.operate(b, "native", "migrate", "up")
					return d.operate(b, "adopted", "migrate", "up", "-o", "json")
				}
				awaitEverywhere := func(name string, others ...string) {
					awaitDelivered(d, append(others, "native-"+name, "adopted-"+name, "audit-native-"+name, "audit-adopted-"+name)...)
				}

				if output := migrate(released); database == "MySQL" {
					t.Cleanup(func() {
						_, err := d.db.Exec("drop database " + regexp.MustCompile(`\w+_copies\b`).FindString(output))
						d.check(err)
					})
				}
				d.enqueue(released, "a", "filtered")
				d.enqueue(released, "a", "published")
				stop := d.startRelay(released)
				awaitEverywhere("published", "native-filtered", "adopted-filtered")
				d.check(stop(os.Interrupt))
				d.enqueue(released, "a", "pending")
				before := auditEntries(d, released)
				current.run(t, "outrider", "migrate", "up", "-c", d.config, "--release", "0.10.0")
				requireSameEntries(t, released, before, auditEntries(d, current))

				stop = d.startRelay(current)
				awaitEverywhere("pending")
				migrate(current)
				d.enqueue(released, "a", "migrated")
				awaitEverywhere("migrated")
				d.check(stop(os.Interrupt))
				after := auditEntries(d, current)
				for _, source := range []string{"native-", "adopted-"} {
					for name, delivery := range map[string]string{"filtered": "filtered", "published": "confirmed", "pending": "confirmed"} {
						if got, id := after[source+name], before[source+name].EventID; got.Delivery != delivery || got.EventID != id {
							t.Errorf("%s%s is %+v, want the delivery %s and the ID %s", source, name, got, delivery, id)
						}
					}
				}
			})
		}
	})
}

func addAuditDestinations(d *deployment) {
	template := bothTables
	for _, source := range []string{"native", "adopted"} {
		template += fmt.Sprintf(`  - {name: audit-%s, source: %[1]s, to: "%s/audit-", from: earliest, http: {allow: [127.0.0.1/32]},
      match: "!type:*-filtered"}
`, source, d.webhookURL)
	}
	d.configure(template)
}

// auditEntries returns the events of the second destinations by name.
func auditEntries(d *deployment, b *build) map[string]entry {
	entries := map[string]entry{}
	for source, destination := range map[string]string{"native": "audit-native", "adopted.copies": "audit-adopted"} {
		for _, e := range query[struct{ Entries []entry }](d, b, source, "list", "--destination", destination).Entries {
			entries[e.Type] = e
		}
	}
	return entries
}
