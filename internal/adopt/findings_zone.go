package adopt

import (
	"strings"

	"github.com/outrider-dev/outrider"
)

// findZone reports timestamps without a zone. For a configured mapping, it does so only if they
// contradict the configured zone.
func (rv *review) findZone() {
	const what = "timestamps without a time zone are misread unless zone matches the zone that the application writes"
	better := map[outrider.Dialect]string{outrider.Postgres: "; use timestamptz for new tables", outrider.MySQL: "; use timestamp for new tables"}
	for _, x := range rv.report.Lines {
		if x.Key == "zone" && x.Value != "" && len(rv.evidence.timeColumns("naive")) > 0 {
			rv.add("no-zone", what, x.Why, "verify the zone setting"+better[rv.db.Dialect])
		}
	}
	if names := rv.evidence.timeColumns("naive"); rv.evidence.configured && len(names) > 0 {
		if zone, why, support := rv.evidence.zone(names); rv.db.UTCOffset(zone) > rv.db.UTCOffset(rv.mapping.Zone) || support != zoneLowerBound && rv.db.UTCOffset(zone) != rv.db.UTCOffset(rv.mapping.Zone) {
			rv.add("no-zone", what+"; the mapping uses "+rv.mapping.Zone, "no time zone is stored in "+strings.Join(names, ", ")+"; "+why, "if the application writes times in "+zone+", set zone to that value")
		}
	}
}
