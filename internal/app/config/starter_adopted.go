package config

import (
	"cmp"
	"fmt"
	"strings"
)

// Section is a part of a configuration that adopt writes after the source.
type Section struct {
	Text        string
	Variables   []Variable  // the secrets that Text refers to
	Destination Destination // zero for a worker
}

// orderSetting states the default, because many publishers continue after a failed event.
const orderSetting = `
    # With block, a FAILED event holds back the later events of its key until you retry or skip it,
    # even if it was copied to dead_letter. If your publisher continues after a failure, use skip.
    order: block
`

// DestinationSection returns the destinations section for a URL, as for Adhoc. keyFormat and
// partitioner apply only to Kafka, and are empty for the default.
func DestinationSection(to, keyFormat, partitioner string) (Section, error) {
	s, err := sectionStarter(to)
	if err != nil {
		return Section{}, err
	}
	if k := s.Destination.Kafka; k != nil {
		k.KeyFormat, k.Partitioner = cmp.Or(keyFormat, k.KeyFormat), cmp.Or(partitioner, k.Partitioner)
	}
	text, err := s.render("destinations")
	return Section{string(text) + orderSetting, s.variables, *s.Destination}, err
}

// WorkerSection returns the workers section for an HTTP endpoint. If to is "", the URL is left empty.
func WorkerSection(source, to string, maxAttempts int) (Section, error) {
	var section Section
	url, allow := "# required: the endpoint that runs one task, such as http://127.0.0.1:8080/tasks", networksOf("http://localhost")
	if to != "" {
		if !strings.HasPrefix(to, "http://") && !strings.HasPrefix(to, "https://") {
			return section, fmt.Errorf("the table holds tasks, so %q must be the HTTP endpoint that runs them", RedactDSN(to))
		}
		s, err := sectionStarter(to)
		if err != nil {
			return section, err
		}
		url, allow = s.Target(), s.Destination.HTTP.Allow
		section.Variables = s.variables
	}
	section.Variables = append(section.Variables, Variable{Name: "WEBHOOK_SECRET", Purpose: signingKeyPurpose})
	section.Text = fmt.Sprintf(`workers:
  - name: tasks
    source: %s
    url: %s
    http:
      # Non-public networks that the worker may connect to, such as 10.0.0.0/8.
      allow: %s
      # The key that signs each request. Remove it only if the endpoint does not verify signatures.
      secrets: [{env: WEBHOOK_SECRET}]
    concurrency: 1
    # The delay between the end of one task and the start of the next.
    every: 1s
    # The delay after a failed attempt, and the attempts until a task is FAILED. Use your scheduler's values.
    retry_delay: 30s # for a delay that doubles, write backoff: {base: 30s, cap: 1h} instead
    max_attempts: %d
`, source, url, yamlList(allow), maxAttempts)
	return section, nil
}

func sectionStarter(to string) (*starter, error) {
	c, err := Adhoc("sqlite:unused", to) // only the destination is written
	if err != nil {
		return nil, err
	}
	s := &starter{Source: &c.Sources[0], Destination: &c.Destinations[0]}
	return s, s.adapt(StarterOptions{Destination: "events"})
}

// PublicDSN returns the DSN of a PostgreSQL or MySQL source as YAML, unless it contains a secret.
func PublicDSN(source Source) (yaml string, ok bool) {
	s := &starter{Source: &source}
	yaml = s.DSN()
	return yaml, len(s.variables) == 0
}
