package config

import "slices"

// noValue answers a question of adopt. The parentheses distinguish it from a column or status named none.
const noValue = "(none)"

// optionalAnswers describes the keys of a mapping that adopt can ask for and that accept noValue.
var optionalAnswers = map[string]string{
	"event_id":       "the column that holds the event ID",
	"type":           "the column that holds the event type",
	"topic":          "the column that holds the topic",
	"key":            "the column that holds the message key",
	"payload":        "the column that holds the message body",
	"headers":        "the column that holds the headers",
	"header_columns": "the list of columns to send as headers",
	"created_at":     "the column that holds the creation time",
	"published_at":   "the column that is set when a row is delivered",
	"available_at":   "the column that holds the earliest delivery time",
	"expires_at":     "the column that holds the deadline",
	"where":          "the condition that a row must meet to be sent",
	"min_age":        "the age from which a row is sent, such as 5m",
	"timestamp_zone": "the application's time zone and the TIMESTAMP columns that it writes, as {zone: ZONE, columns: [COLUMN]}",
	"ignore_columns": "the columns that workers do not need, after you have mapped the others with max_attempts, max_retries, claim_order, result, where or header_columns",
	"on_delivery":    "the columns to set on delivery, as {COLUMN: VALUE}",
	"on_failure":     "the columns to set when a task becomes FAILED, as {COLUMN: VALUE}",

	"status.column":    "the column that holds a row's delivery status",
	"status.published": "the status value of delivered rows",
	"status.discarded": "the status value of rows that an operator discards",
	"status.failed":    "the status value of rows that are no longer retried",
}

// answers removes the keys of a mapping that are set to noValue, and reports those that adopt left
// for the user to fill in. It returns the names of the former.
func (d *decoder) answers(n *node, path, prefix string) (none []string) {
	if n == nil {
		return nil
	}
	n.entries = slices.DeleteFunc(slices.Clone(n.entries), func(e entry) bool {
		key := prefix + e.key
		switch want, optional := optionalAnswers[key]; {
		case key == "status":
			none = append(none, d.answers(e.value, path, "status.")...)
			return slices.Contains(none, "status.column")
		case !optional:
			return false
		case e.value.kind == null:
			d.fail(e.value.position, join(path, key), "has no value; enter %s, or %s", want, noValue)
			return true
		case e.value.unquoted && e.value.text == noValue:
			none = append(none, key)
			return true
		}
		return false
	})
	return none
}
