package library

import "github.com/outrider-dev/outrider/rowstore"

// Mapping is the description of one table. It leaves the time zone to the caller.
type Mapping struct {
	// Table can have a provisional value for the key of a question.
	Table rowstore.Table
	// Reasons explains the settings, by configuration key.
	Reasons map[string]string
	// Unused states, by column name, why a column of the library is not mapped.
	Unused      map[string]string
	Questions   []Question
	Differences []Difference
	// Partitioner matches the library's Kafka client. It is empty for the relay's default.
	Partitioner string
}

// Question asks for a setting that is in the application's code or configuration.
type Question struct {
	// Key is the configuration key.
	Key      string
	Text     string
	Evidence []string
	// Default is the value for the library's default configuration, or "" if there is none.
	Default string
}

// Difference is a way in which the relay does not behave like the library.
type Difference struct{ Name, What, Evidence, Fix string }

func (m *Mapping) ask(key, text, answer string, evidence ...string) {
	m.Questions = append(m.Questions, Question{Key: key, Text: text, Evidence: evidence, Default: answer})
}

func (m *Mapping) differ(d Difference) { m.Differences = append(m.Differences, d) }

// addHeader sends a column or expression as a header. It ignores an empty value.
func (m *Mapping) addHeader(name, value string) {
	if value != "" {
		m.Table.HeaderColumns = append(m.Table.HeaderColumns, name+"="+value)
	}
}

// needPartitioner reports that a library's Kafka client does not hash keys as the relay does by default.
func (m *Mapping) needPartitioner(client, partitioner string) {
	m.Partitioner = partitioner
	m.differ(Difference{
		Name:     "partitioner",
		What:     "on Kafka, the relay's default partitioner sends a key to another partition than the library does",
		Evidence: "the library uses " + client,
		Fix:      "set partitioner: " + partitioner + " in the Kafka destination",
	})
}
