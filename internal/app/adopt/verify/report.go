package verify

import (
	"fmt"
	"strings"
)

// Verdict is the result of a verification.
type Verdict string

// The verdicts.
const (
	Agreed    Verdict = "agreed"    // something was compared, and everything agreed
	Different Verdict = "different" // the report has differences
	Undecided Verdict = "undecided" // the evidence does not suffice
)

// Report is the result of Run. Its texts contain masked data, which can have control characters.
type Report struct {
	Verdict Verdict `json:"verdict"`
	Counts  Counts  `json:"counts"`
	// Differences are established. Undecided findings also have a harmless explanation, which the
	// evidence neither shows nor excludes.
	Differences []Finding `json:"differences"`
	Undecided   []Finding `json:"undecided"`
	// Unexplained is the number of messages that no observed row explains, including copies on other targets.
	Unexplained int `json:"unexplained_messages"`
	// Notes describe what was not compared.
	Notes []string `json:"notes"`
}

// Counts describes how much was compared.
type Counts struct {
	// Finished rows were marked, deleted or sent by the publisher.
	Finished int `json:"finished"`
	// SeenPending is the number of finished rows that were also seen while they were pending.
	SeenPending int `json:"seen_pending"`
	// LeftAlone rows are excluded by the mapping, and the publisher did not finish them.
	LeftAlone int `json:"left_alone"`
	// Unfinished rows were pending, claimed or failed at the end.
	Unfinished int `json:"unfinished"`
	// Messages is the number of rows whose message was found and compared.
	Messages int `json:"messages"`
	// Ordered is the number of pairs of consecutive messages of a key whose order was compared.
	Ordered int `json:"ordered_pairs"`
}

// Finding is one way in which the mapping and the publisher differ, or may differ.
type Finding struct {
	// Name identifies the kind of finding.
	Name string `json:"name"`
	What string `json:"what"`
	Rows int    `json:"rows"`
	// Row is the ID of one such row, and Example describes it.
	Row     string `json:"row,omitempty"`
	Example string `json:"example,omitempty"`
	// Key is the configuration key or flag that removes the finding. Value is its value in YAML, if
	// the evidence shows one.
	Key    string `json:"key,omitempty"`
	Value  string `json:"value,omitempty"`
	Advice string `json:"advice,omitempty"`
}

// advise adds to the advice of a finding. text can be empty.
func (f *Finding) advise(text string) {
	f.Advice = strings.Trim(f.Advice+"; "+text, "; ")
}

// add records a finding about some rows, of which the first is the example.
func (r *Report) add(established bool, rows []*history, f Finding) {
	if len(rows) > 0 {
		f.Rows, f.Row = len(rows), rows[0].id
	}
	if established {
		r.Differences = append(r.Differences, f)
	} else {
		r.Undecided = append(r.Undecided, f)
	}
}

// note records a sentence that ends with a number of rows, unless that number is 0.
func (r *Report) note(text string, rows int) {
	if rows > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("%s (rows: %d).", text, rows))
	}
}

func (r *Report) decide() {
	switch {
	case len(r.Differences) > 0:
		r.Verdict = Different
	case len(r.Undecided) > 0:
		r.Verdict = Undecided
	default:
		r.Verdict = Agreed
	}
}
