package adopt

import (
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/rowstore"
)

// Facts are what is known about the publisher from its query, its library or the user's answers.
// Inference starts from them, never overrides them, and does not ask about them.
type Facts struct {
	// Table holds the known settings. Zero fields, including those of Status, are inferred.
	Table rowstore.Table
	// None lists the keys that are known to have no value, such as "key" or "status.failed".
	None []string
	// Why holds the comment for each known key, such as "where" or "status.pending".
	Why map[string]string
	// Ignored explains, by column, why a column needs no mapping.
	Ignored map[string]string

	// Selected lists the columns that the publisher reads. If it is not nil, no other column is
	// considered as part of a message.
	Selected []string
	// Partial lists the keys of which Table may have only a part, because a publisher can also filter
	// in code or have a second query. They are still asked for, or listed as assumptions.
	Partial []string
	// Exact means that Table is the whole mapping. Only the ID, the time zone, the time unit,
	// large objects and missing status values are inferred.
	Exact bool

	// ConvertWhere, if set, rewrites the current time in Table.Where. now is as Report.LocalNow.
	ConvertWhere func(where string, now func(rowstore.Column) string) string
	// ComparedWithNow lists the time columns that Table.Where compares with the current time.
	ComparedWithNow []string

	Library string // the library that owns the table
	Tasks   bool   // the rows are tasks for a worker
	// MaxAttempts is the limit on a task's attempts, or 0. Counter is the column that the query compares with it.
	MaxAttempts int
	Counter     string
	// HasDestination means that the user wants the rows sent, even if no column looks like a message.
	HasDestination bool

	// Questions, Notes and Findings are added to the report. A question is dropped once its key is known.
	Questions []Question
	Notes     []string
	Findings  []Finding

	clientZone      string // the time zone that a JDBC URL names
	needsTopic      bool   // the destination takes its target from the header topic
	notKafka        bool   // the destination is known, and is not Kafka
	keyFormat       string // the answer for keyFormatKey
	partitionColumn string // the answer for partitionKey
	from            string // the answer for fromKey
	partitioner     string // that matches the library's Kafka client
}

// environmentKeys depend on the installation, so even exact facts can omit them.
var environmentKeys = []string{"id", "zone", "timestamp_zone", "on_update_zone", "unit", "large_objects", "status.pending", "status.published", "status.discarded", fromKey}

// knows reports whether a key has a known value, or is known to have none.
func (f *Facts) knows(key string) bool {
	return slices.Contains(f.None, key) || key == keyFormatKey && f.keyFormat != "" || key == partitionKey && f.partitionColumn != "" ||
		key == fromKey && f.from != "" ||
		settingOf(key).format(&f.Table) != "" || f.Exact && !slices.Contains(environmentKeys, key)
}

// clone returns a copy whose mapping can be changed independently.
func (f *Facts) clone() Facts {
	c := *f
	t := &c.Table
	if t.Status != nil {
		status := *t.Status
		t.Status = &status
	}
	for _, list := range []*[]string{&c.None, &c.Partial, &t.Order, &t.HeaderColumns, &t.Except, &t.AlsoPending, &t.IgnoreStatus, &t.ClaimOrder, &t.IgnoreColumns} {
		*list = slices.Clone(*list)
	}
	t.OnDelivery, t.OnFailure = maps.Clone(t.OnDelivery), maps.Clone(t.OnFailure)
	c.Why, c.Ignored = map[string]string{}, map[string]string{}
	maps.Copy(c.Why, f.Why)
	maps.Copy(c.Ignored, f.Ignored)
	return c
}

// selects reports whether the publisher may read a column.
func (f *Facts) selects(column string) bool {
	return f.Selected == nil || slices.Contains(f.Selected, column)
}
