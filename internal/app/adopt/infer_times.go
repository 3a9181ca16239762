package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// inferTimes sets the unit of numeric times, and the zones of timestamps.
func (in *inference) inferTimes() {
	t, client := in.mapping, in.draft.facts.clientZone
	if names := in.evidence.timeColumns("number"); len(names) > 0 && in.draft.open("unit") {
		t.Unit = in.evidence.unitOf(names[0])
		in.draft.explain("unit", "assumed unit of the Unix time in "+strings.Join(names, ", "))
	}
	switch names := in.evidence.timeColumns("naive"); {
	case !in.draft.open("zone"):
	case len(names) > 0:
		zone, why, support := in.evidence.zone(names)
		t.Zone, why = zone, "no time zone is stored in "+strings.Join(names, ", ")+"; "+why
		if corrected, contradiction := in.evidence.correction("zone", in.evidence.shifts()); corrected != "" {
			why = "no time zone is stored in " + strings.Join(names, ", ") + "; if they are in " + zone + ", then " + contradiction + "; " + zoneNameAdvice
			t.Zone, zone, support = corrected, corrected, zoneLowerBound
		}
		in.draft.explain("zone", why)
		q := Question{Key: "zone", Text: "In which time zone does the application write timestamps?", Evidence: []string{why}, Choices: []Choice{{Answer: yamlValue(zone)}}}
		if support == zoneAssumed && client != "" && client != zone {
			q.Text, q.Default = q.Text+" The JDBC URL names "+client+".", yamlValue(client)
			q.Choices = append(q.Choices, Choice{Answer: q.Default})
		}
		if support == zoneLowerBound || q.Default != "" {
			in.draft.ask(q)
		}
	}
	in.askForZoneOfWhere(in.askForTimestampZone())
}

const zoneNameAdvice = "enter the zone's name if it has daylight saving time"

// inferFallbackZone sets the zone of a mapping that has no local time yet. An answer in the file
// can add one, and a JDBC URL with a zone requires this key or timestamp_zone.
func (in *inference) inferFallbackZone() {
	t, client := in.mapping, in.draft.facts.clientZone
	if t.Zone != "" || !in.draft.open("zone") {
		return
	}
	asked := filter(in.table.Columns, func(c rowstore.Column) bool {
		return c.Is("naive") && slices.ContainsFunc(in.draft.considered[c.Name], func(key string) bool { return strings.HasSuffix(key, "_at") && in.report.asks(key) })
	})
	switch {
	case len(asked) > 0:
		zone, why := in.db.ServerZone()
		if client != "" {
			zone, why = client, "the JDBC URL names "+client
		}
		t.Zone = zone
		in.draft.explain("zone", "assumed for "+alternatives(asked)+"; "+why)
	case client != "" && t.TimestampZone == nil:
		t.Zone = "UTC"
		in.draft.explain("zone", "the JDBC URL names "+client+", but no mapped column is a DATETIME")
	}
}
