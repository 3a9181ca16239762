package connector

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// settings records which properties were read, so that none is dropped without notice.
type settings struct {
	*report
	values Properties
	read   map[string]bool
	// retired has the options that only other versions define.
	retired Properties
	// spelling maps a name to the one in the file, if that differs.
	spelling map[string]string
	version  Version
	// patternWork is what compile has spent.
	patternWork int
}

// newSettings merges a connector with the settings that it inherits from its worker.
// Producer settings get the names of their overrides.
func newSettings(r *report, connector, worker Properties) *settings {
	s := &settings{report: r, values: Properties{}, read: map[string]bool{}, retired: Properties{}}
	if brokers, ok := worker["bootstrap.servers"]; ok {
		s.values[producer+"bootstrap.servers"] = brokers
	}
	for name, value := range worker {
		// A connector that names a converter inherits none of the worker's settings for it.
		if converter := converterOption.FindString(name); converter != "" && connector[converter] == "" ||
			name == "topic.creation.enable" || name == "exactly.once.source.support" {
			s.values[name] = value
		} else if option, ok := strings.CutPrefix(name, "producer."); ok {
			s.values[producer+option] = value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(connector)) {
		if converter := converterOption.FindString(name); converter == "" || connector[converter] != "" {
			s.values[name] = connector[name]
		} else if connector[name] != "" {
			s.warn("%s has no effect, because Kafka Connect reads it only if the connector also sets %s", name, converter)
		}
	}
	for name, value := range s.values {
		s.values[name] = normalize(value)
	}
	return s
}

var converterOption = regexp.MustCompile(`^(key|value|header)\.converter`)

// raw returns a value that may have placeholders.
func (s *settings) raw(name string) string {
	s.read[name] = true
	return s.values[name]
}

// resolved replaces the placeholders that have a default.
func (s *settings) resolved(name string) string {
	value := withDefault.ReplaceAllString(s.raw(name), "$1")
	if value != s.raw(name) {
		s.warn("%s has a placeholder; its default was used, which gives %q", s.spelled(name), value)
	}
	return value
}

// text returns a value that the conversion must know.
func (s *settings) text(name, fallback string) string {
	value := s.resolved(name)
	if placeholder.MatchString(value) {
		s.refuse(name, "has a placeholder or refers to a configuration provider; replace the reference with its value")
		return fallback
	}
	return cmp.Or(value, fallback)
}

// deferred returns a value that the configuration only repeats. Its placeholders become environment variables.
func (s *settings) deferred(name, fallback string) string {
	return cmp.Or(placeholder.ReplaceAllStringFunc(s.resolved(name), func(reference string) string { return s.variableFor(name, reference) }), fallback)
}

func (s *settings) variableFor(name, reference string) string {
	return s.variable(variableName(reference), "the value of "+reference+" in "+s.spelled(name))
}

// choice returns one of the supported values. The first is the default.
func (s *settings) choice(name string, supported ...string) string {
	value := s.text(name, supported[0])
	i := slices.IndexFunc(supported, func(v string) bool { return strings.EqualFold(v, value) })
	if i < 0 {
		s.refuse(name, "%q is not supported; expected %s", value, strings.Join(supported, ", "))
	}
	return supported[max(i, 0)]
}

func (s *settings) flag(name string, fallback bool) bool {
	return s.choice(name, strconv.FormatBool(fallback), strconv.FormatBool(!fallback)) == "true"
}

// count returns 0 for a missing value and for -1, which both select a default.
func (s *settings) count(name string) int {
	value := cmp.Or(s.resolved(name), "-1")
	n, err := strconv.Atoi(value)
	if placeholder.MatchString(value) {
		s.differs(name, "its value is not in the file, so the broker's default applies; set it under kafka.create_topics")
	} else if err != nil || n < 1 && n != -1 {
		s.refuse(name, "expected a positive integer or -1")
	}
	return max(n, 0)
}

func (s *settings) list(name string) []string { return splitList(s.text(name, "")) }

func splitList(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// isSet reports whether an option has a value other than the given ones. It does not count as reading the option.
func (s *settings) isSet(name string, harmless ...string) bool {
	value := s.values[name]
	return value != "" && !slices.Contains(harmless, strings.ToLower(value))
}

// names returns the unread names that have a prefix.
func (s *settings) names(prefix string) (names []string) {
	for name := range s.values {
		if !s.read[name] && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// rest is like names, and marks the names as read.
func (s *settings) rest(prefix string) []string {
	names := s.names(prefix)
	for _, name := range names {
		s.read[name] = true
	}
	return names
}

// ignore records that the unread options under a prefix have no effect on the records.
func (s *settings) ignore(prefix string) {
	for _, name := range s.rest(prefix) {
		s.Ignored = append(s.Ignored, s.spelled(name))
	}
}

func (s *settings) spelled(name string) string { return cmp.Or(s.spelling[name], name) }

// refuse fails the import, because its result would not be safe to run.
func (s *settings) refuse(name, format string, args ...any) {
	s.read[name] = true
	s.problems = appendNew(s.problems, message("%s: ", s.spelled(name))+message(format, args...))
}

// differs reports how the configuration behaves differently from the connector.
func (s *settings) differs(name, format string, args ...any) {
	s.read[name] = true
	s.Differences = appendNew(s.Differences, message("%s: ", s.spelled(name))+message(format, args...))
}
