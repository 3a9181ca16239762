package adopt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// askForTimestampZone asks if the rows or the JDBC URL suggest that TIMESTAMP columns hold local time.
// The choices cover the mapped times, those that where compares with the current time, and those with
// ON UPDATE. It returns the zone that it offers, or "".
func (in *inference) askForTimestampZone() string {
	e, client := in.evidence, in.draft.facts.clientZone
	isTimestamp := func(name string) bool { return e.zoneKey(name) == "timestamp_zone" }
	compared := in.comparedTimes("timestamp_zone")
	read := slices.Concat(slices.DeleteFunc(e.timeColumns("time"), func(name string) bool { return !isTimestamp(name) }), compared)
	if len(read) == 0 || !in.draft.open("timestamp_zone") {
		return ""
	}
	shifts := e.shifts()
	zone, why := e.correction("timestamp_zone", shifts)
	written := slices.DeleteFunc(slices.Clone(read), func(name string) bool { // those that the database seems to fill
		return currentTime.MatchString(e.table.Default(name)) && !slices.ContainsFunc(shifts, func(s shift) bool { return s.column == name })
	})
	switch mapped := in.mapping.Zone; {
	case in.differsFromServer(client, written):
		zone, why = client, strings.TrimPrefix(why+"; the JDBC URL names "+client+", which is not the server's time zone", "; ")
	case zone == "" && len(compared) > 0 && in.differsFromServer(mapped, written):
		zone, why = mapped, "where compares "+strings.Join(compared, ", ")+" with the current time, and other columns are in "+mapped
	case zone == "":
		return ""
	}
	all, likely := slices.Clone(read), slices.Clone(written)
	for _, c := range e.table.Columns {
		if !c.Touched || !isTimestamp(c.Name) {
			continue
		}
		if !slices.Contains(all, c.Name) {
			all = append(all, c.Name)
		}
		followsCreation := slices.Contains(written, in.mapping.CreatedAt) && len(e.compareWithCreation(c.Name)) == 0
		if !slices.Contains(likely, c.Name) && (followsCreation || e.isInFuture(c.Name)) {
			likely = append(likely, c.Name)
		}
	}
	q := Question{Key: "timestamp_zone", Text: "Does the application write its local time to TIMESTAMP columns?", Evidence: []string{why, zoneNameAdvice}}
	for _, columns := range [][]string{likely, written, all} {
		answered := *in.mapping
		answered.TimestampZone = &rowstore.TimestampZone{Zone: zone, Columns: columns}
		q.offer(Choice{Answer: settingOf(q.Key).format(&answered), inFile: in.whereEdit(&answered)})
	}
	q.offer(Choice{Answer: None, Label: "the stored times are correct"})
	in.draft.ask(q)
	return zone
}

// differsFromServer reports whether some TIMESTAMP columns would need a conversion if they were in a zone.
func (in *inference) differsFromServer(zone string, columns []string) bool {
	z, err := sqldb.NewTimestampZone(in.db.Dialect, zone, columns, columns)
	return err == nil && in.db.Number(`select `+in.db.SecondsAhead(z.Stored("utc_timestamp()"))) != 0
}

// comparedTimes returns the columns without a role that the query's condition compares with the
// current time, and to which zone or timestamp_zone applies.
func (in *inference) comparedTimes(key string) []string {
	mapped := in.evidence.timeColumns("time")
	return slices.DeleteFunc(slices.Clone(in.draft.facts.ComparedWithNow), func(name string) bool {
		return in.evidence.zoneKey(name) != key || slices.Contains(mapped, name)
	})
}

// whereEdit returns the change of where that an answer needs in a file, or "".
func (in *inference) whereEdit(answered *rowstore.Table) string {
	facts, s := in.draft.facts, in.subject
	if facts.ConvertWhere == nil {
		return ""
	}
	s.mapping = answered
	if where := facts.ConvertWhere(facts.Table.Where, s.localNow); where != in.mapping.Where {
		return "also set where: " + yamlValue(where)
	}
	return ""
}

// askForZoneOfWhere asks for the zone of timestamps that only where reads, if the application's zone
// appears not to be the server's. offered is the result of askForTimestampZone.
func (in *inference) askForZoneOfWhere(offered string) {
	names, t := in.comparedTimes("zone"), in.mapping
	if t.TimestampZone != nil {
		offered = t.TimestampZone.Zone
	}
	zone := cmp.Or(offered, in.draft.facts.clientZone)
	if len(names) == 0 || t.Zone != "" || zone == "" || in.db.UTCOffset(zone) == in.db.UTCOffset("") {
		return
	}
	server, why := in.db.ServerZone()
	q := Question{Key: "zone", Text: "In which time zone does the application write timestamps?",
		Evidence: []string{"where compares " + strings.Join(names, ", ") + " with the current time; the application appears to use " + zone + ", but " + why}}
	for _, choice := range []string{zone, server} {
		answered := *t
		answered.Zone = choice
		q.offer(Choice{Answer: yamlValue(choice), inFile: in.whereEdit(&answered)})
	}
	in.draft.ask(q)
}

// isInFuture reports whether the newest time in a column is ahead of the clock by the offset of a zone.
func (e *evidence) isInFuture(column string) bool {
	age, ok := e.db.Scalar(`select min(age) from ` + e.table.Subquery(e.age(column)+" as age"))
	return ok && -age > 10*slack && -age <= 2*farthest
}

// MayBeLocal reports whether the application writes its local time to TIMESTAMP columns, and probably
// also to this one, which timestamp_zone omits.
func (r *Report) MayBeLocal(c rowstore.Column) bool {
	z := r.Table.TimestampZone
	return z != nil && c.Is("time") && c.TimeSetting(r.table.DB.Dialect) == "timestamp_zone" &&
		!slices.Contains(z.Columns, c.Name) && !currentTime.MatchString(r.table.Default(c.Name))
}
