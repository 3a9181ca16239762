package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// None is the answer that leaves a key without a value.
const None = "(none)"

// yourAnswer is the reason for a key that the user has set.
const yourAnswer = "your answer"

// Question is a part of the mapping that the evidence cannot decide.
type Question struct {
	// Key is the mapping key that takes the answer, such as where or status.pending. A report has
	// at most one question per key.
	Key string `json:"key"`
	// Text is the question.
	Text string `json:"text"`
	// Evidence has one line per observation, with counts and shortened sample values.
	Evidence []string `json:"evidence,omitempty"`
	// Choices are the usual answers. Any other value of the key is also accepted.
	Choices []Choice `json:"choices,omitempty"`
	// Default is the Answer that applies if the user enters none, or "".
	Default string `json:"default,omitempty"`
	// Likely is true if the sampled rows support Default.
	Likely bool `json:"likely,omitempty"`

	routine bool // no column or row raises the question, so the inferred mapping is assumed
}

// Choice is a possible answer to a question.
type Choice struct {
	// Answer is the key's value in YAML, or None. Pass it to Report.Answer.
	Answer string `json:"answer"`
	// Label describes the effect.
	Label string `json:"label,omitempty"`
	// Mapping is the line that the choice yields.
	Mapping string `json:"mapping"`
	// Excludes is the number of unfinished rows in the sample that are not sent with this answer, if it was counted.
	Excludes *int64 `json:"excludes,omitempty"`

	scope  string // of Excludes
	inFile string // a further edit that the choice needs in a configuration file
}

// Questions returns the open questions, in the order in which they should be asked.
func (r *Report) Questions() []Question { return slices.Clone(r.questions) }

// Answer sets a key and infers the rest of the report again, which can remove and add questions.
// The answer is None or the key's value as in a configuration file; a condition needs no quotes.
// If the answer is invalid, the report is unchanged. Changes that the caller made to it are lost.
func (r *Report) Answer(key, answer string) error {
	facts, err := r.factsWith(key, answer)
	if err != nil {
		return err
	}
	return r.revise(facts)
}

// factsWith returns the report's facts and one more answer.
func (r *Report) factsWith(key, answer string) (Facts, error) {
	facts, adds := r.facts.clone(), key == IgnoreKey
	key, answer = AnsweredKey(key, strings.TrimSpace(answer))
	if err := facts.set(key, answer, r.table); err != nil {
		return Facts{}, fmt.Errorf("invalid answer for %s: %w", key, err)
	}
	if adds {
		settingOf(key).extend(&facts.Table, &r.Table)
	}
	if err := r.checkReads(key, &facts.Table); err != nil {
		return Facts{}, fmt.Errorf("invalid answer for %s: %w", key, err)
	}
	facts.Why[key] = yourAnswer
	facts.Partial = slices.DeleteFunc(facts.Partial, func(partial string) bool { return partial == key })
	if key == "where" {
		facts.ConvertWhere = nil
		r.keepMarker(&facts)
	}
	facts.Questions = slices.DeleteFunc(slices.Clone(facts.Questions), func(q Question) bool { return q.Key == key })
	return facts, nil
}

// AnswerProvisionally gives the default answer, or none, to the questions that only refine a usable
// mapping. It returns the resulting lines.
func (r *Report) AnswerProvisionally() (lines []string, err error) {
	for len(r.questions) > 0 {
		q, answer := r.questions[0], r.questions[0].Default
		switch q.Key {
		case "key", "header_columns", "on_delivery", "event_id", partitionKey:
			answer = cmp.Or(answer, None)
		case "where":
			answer = cmp.Or(answer, settingOf(q.Key).format(&r.Table), None)
		case "order":
			if answer == "" && len(q.Choices) > 0 {
				answer = q.Choices[len(q.Choices)-1].Answer
			}
		case fromKey:
			answer = "earliest" // the preview shows the existing rows
		case IgnoreKey:
			answer = q.Choices[len(q.Choices)-1].Answer
		case "payload", "status.pending":
			answer = cmp.Or(answer, settingOf(q.Key).format(&r.Table))
		default:
			answer = ""
		}
		if answer == "" {
			break
		}
		if err := r.Answer(q.Key, answer); err != nil {
			return nil, err
		}
		lines = append(lines, q.Key+": "+answer)
	}
	return lines, nil
}

// keepMarker makes the inferred column that records delivery a fact. A column that a condition reads
// is otherwise not given a role that the relay writes.
func (r *Report) keepMarker(facts *Facts) {
	t, known := r.Present(), &facts.Table
	switch {
	case r.asksForMarker():
	case t.Status != nil && mentions(known.Where, t.Status.Column):
		known.Status = cmp.Or(known.Status, &rowstore.Status{})
		known.Status.Column = t.Status.Column
	case t.Status == nil && t.PublishedAt != "" && mentions(known.Where, t.PublishedAt):
		known.PublishedAt = t.PublishedAt
	}
}

// ConsiderClientZone adjusts an inferred mapping to the time zone that a JDBC URL names, if any.
// A configuration with such a URL must set zone.
func (r *Report) ConsiderClientZone(zone string) error {
	if zone == "" || r.Configured() {
		return nil
	}
	facts := r.facts.clone()
	facts.clientZone = zone
	return r.revise(facts)
}

// ConsiderDestination asks for the topic if a broker URL leaves it to the rows, and no column holds it.
// It omits the format of the key unless the destination can be Kafka.
func (r *Report) ConsiderDestination(url string) error {
	facts := r.facts.clone()
	facts.needsTopic = strings.Contains(r.Target.withTopic().Complete(url), "{header.topic}") && (r.Target.Topic == "" || r.asks("topic"))
	facts.notKafka = url != "" && !strings.HasPrefix(url, "kafka")
	if r.Configured() || r.Tasks || !facts.needsTopic && !facts.notKafka {
		return nil
	}
	return r.revise(facts)
}

func (r *Report) revise(facts Facts) error {
	revised, err := propose(r.table, facts)
	if err == nil {
		*r = *revised
	}
	return err
}

func (r *Report) asks(key string) bool {
	return slices.ContainsFunc(r.questions, func(q Question) bool { return q.Key == key })
}

// asksForMarker reports whether the user must choose the column that records delivery.
func (r *Report) asksForMarker() bool { return r.asks("status.column") || r.asks("published_at") }
