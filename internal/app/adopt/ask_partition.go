package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// partitionKey names the header with the Kafka partition. Like keyFormatKey, it belongs to the destination.
const partitionKey = "partition_header"

var partitionValue = regexp.MustCompile(`^(?:-1|\d{1,4})$`)

// mayHoldPartition reports whether the name and the values of a column fit the number of a partition.
func (m *messageQuestions) mayHoldPartition(c rowstore.Column) bool {
	return strings.Contains(plain(c.Name), "partition") && !nameHas(c.Name, "key") &&
		(m.table.AllMatch(c, partitionValue) || m.profile.distinct(c) == 0 && !isID(c) && !c.Is("time"))
}

// askForPartition asks about columns that may hold the Kafka partition. Publishers also divide their
// own work by such a column. Each candidate becomes a header, so that the answer completes a file.
func (m *messageQuestions) askForPartition() {
	facts := m.draft.facts
	columns := m.mappedAs(facts.partitionColumn)
	if candidates := filter(m.unmapped, m.mayHoldPartition); len(candidates) > 0 && m.publishes() && !facts.notKafka {
		q := Question{Key: partitionKey, Text: "Does your publisher send a row to the Kafka partition that a column names?",
			routine: !slices.ContainsFunc(candidates, func(c rowstore.Column) bool { return !m.profile.empty(c) })}
		if m.choose(q, candidates, nil, "the key decides the partition"); m.draft.report.asks(partitionKey) {
			columns = candidates
		}
	}
	for _, c := range columns {
		if t := m.mapping; !slices.Contains(t.HeaderColumns, c.Name) {
			t.HeaderColumns = append(t.HeaderColumns, c.Name)
		}
		m.mapped[c.Name] = true
		m.unmapped = filter(m.unmapped, func(other rowstore.Column) bool { return other.Name != c.Name })
	}
}

func (f *Facts) setPartitionColumn(answer string, table *sample.Table) error {
	if answer == None {
		f.None = append(f.None, partitionKey)
		return nil
	}
	value, err := parseAnswer(partitionKey, answer)
	if err == nil {
		f.partitionColumn, err = value.text()
	}
	if err == nil && table.Column(f.partitionColumn).Name == "" {
		err = fmt.Errorf("column %s does not exist; the columns are %s", f.partitionColumn, table.ColumnList())
	}
	return err
}
