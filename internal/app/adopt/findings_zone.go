package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// findZone reports timestamps without a zone. For a configured mapping, it does so only if they
// contradict the configured zone, and also reports TIMESTAMP columns that do.
func (rv *review) findZone() {
	const what = "timestamps without a time zone are misread unless zone matches the zone that the application writes"
	better := map[outrider.Dialect]string{outrider.Postgres: "; use timestamptz for new tables"}
	for _, x := range rv.report.Lines {
		if x.Key == "zone" && x.Value != "" && len(rv.evidence.timeColumns("naive")) > 0 {
			rv.add("no-zone", what, x.Why, "verify the zone setting"+better[rv.db.Dialect])
		}
	}
	if !rv.evidence.configured {
		rv.findMixedZones()
		return
	}
	rv.findUpdateZone()
	if names := rv.evidence.timeColumns("naive"); len(names) > 0 {
		zone, why, support := rv.evidence.zone(names)
		stated := support == zoneAssumed && rv.mapping.Zone != "UTC" // an assumption does not contradict an answer
		if !stated && (rv.db.UTCOffset(zone) > rv.db.UTCOffset(rv.mapping.Zone) || support != zoneLowerBound && rv.db.UTCOffset(zone) != rv.db.UTCOffset(rv.mapping.Zone)) {
			rv.add("no-zone", what+"; the mapping uses "+rv.mapping.Zone, "no time zone is stored in "+strings.Join(names, ", ")+"; "+why, "if the application writes times in "+zone+", set zone to that value")
			return
		}
	}
	if shifts := rv.evidence.shifts(); len(shifts) > 0 {
		key := rv.evidence.zoneKey(shifts[0].column)
		if zone, why := rv.evidence.correction(key, shifts); key != "" {
			rv.add("no-zone", "times are misread unless "+key+" matches the zone that the application writes", why, "if the application writes times in "+zone+", set "+key+" accordingly")
		}
	}
}

// findUpdateZone reports a TIMESTAMP with ON UPDATE that holds local times, but that timestamp_zone omits.
func (rv *review) findUpdateZone() {
	z := rv.mapping.TimestampZone
	for _, c := range rv.table.Columns {
		if z != nil && c.Touched && rv.evidence.zoneKey(c.Name) == "timestamp_zone" && !slices.Contains(z.Columns, c.Name) && rv.evidence.isInFuture(c.Name) {
			rv.add("no-zone", "the application writes local time to "+c.Name+", but Outrider's updates set it to the server's time",
				"the newest "+c.Name+" is in the future", "add "+c.Name+" to the columns of timestamp_zone")
		}
	}
}

// findMixedZones reports two columns without a zone of which only one holds the application's local time.
func (rv *review) findMixedZones() {
	if len(rv.evidence.timeColumns("naive")) < 2 {
		return
	}
	for _, s := range rv.evidence.shifts() {
		if s.other != "" {
			rv.add("mixed-zones", s.column+" and "+s.other+" appear to be in different time zones, so zone is wrong for one of them, and so are its ages", s.why,
				"set zone to that of "+s.column+", and remove the key that maps "+s.other+"; order can still name it; or let the application write both columns")
		}
	}
}
