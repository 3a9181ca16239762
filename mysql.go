package outrider

import (
	"regexp"
)

// mysqlNumber is an error's number as the drivers of MySQL print it; they have
// no type in common. The text behind it may be in any language.
var mysqlNumber = regexp.MustCompile(`(?i)\berror (\d{4})\b`)

// tooLarge is what server and driver say of a statement they don't take.
var tooLarge = regexp.MustCompile(`(?i)max_?allowed_?packet|max_long_data_size`)

// connectionLost matches the driver's error if the server closed the connection before
// the driver could read the reason.
var connectionLost = regexp.MustCompile(`(bad|invalid) connection|connection reset|broken pipe`)

const hintPacketSize = "the statement exceeds the packet size limit: raise max_allowed_packet on the server and maxAllowedPacket in the DSN, " +
	"or store large data elsewhere and limit the size with Config.MaxPayload"

// explainMySQL adds a hint to an error of MySQL or MariaDB. It is nil for others,
// and for those that say all there is.
func (o *Outbox) explainMySQL(err error) error {
	if tooLarge.MatchString(err.Error()) {
		return WithHint(err, hintPacketSize)
	}
	m := mysqlNumber.FindStringSubmatch(err.Error())
	if m == nil {
		return nil
	}
	switch m[1] {
	case "1146", "1049": // no such table, no such database
		return o.explainMissingTable(err, o.field+" and the database name in the DSN")
	case "1046": // no database selected
		return WithHint(err, "specify the database in the DSN or in "+o.field)
	case "1064": // syntax error
		return WithHint(err, o.dialectHint())
	case "1054", "1406": // unknown column, data too long
		return WithHint(err, "the table is outdated or is not an Outrider table; check it with: outrider migrate status"+o.migrate)
	case "1044", "1142", "1143": // no right to the database, the table, a column
		return WithHint(err, "the user needs INSERT: grant insert on "+o.table+" to USER")
	case "1290", "1836": // read-only
		return WithHint(err, "the server is read-only and may be a replica: connect to the primary")
	case "1205", "1213": // lock wait timeout, deadlock
		return WithHint(err, "deadlock or lock wait timeout: roll back, and run the whole transaction again")
	}
	return nil
}
