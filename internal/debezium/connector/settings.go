package connector

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// settings records which properties were read, so that none is dropped without notice.
type settings struct {
	values   Properties
	read     map[string]bool
	problems []string
}

// newSettings merges a connector with the settings that it inherits from its worker.
// Producer settings get the names of their overrides.
func newSettings(connector, worker Properties) *settings {
	s := &settings{values: Properties{}, read: map[string]bool{}}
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
	for name, value := range connector {
		if converter := converterOption.FindString(name); converter == "" || connector[converter] != "" {
			s.values[name] = value
		}
	}
	return s
}

var (
	converterOption   = regexp.MustCompile(`^(key|value|header)\.converter`)
	providerReference = regexp.MustCompile(`\$\{[^}]*:[^}]*}`)
)

// raw returns a value that may refer to a configuration provider.
func (s *settings) raw(name string) string {
	s.read[name] = true
	return s.values[name]
}

func (s *settings) text(name, fallback string) string {
	switch value := s.raw(name); {
	case providerReference.MatchString(value):
		s.refuse(name, "refers to a configuration provider; replace the reference with its value")
	case value != "":
		return value
	}
	return fallback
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
	n, err := strconv.Atoi(s.text(name, "-1"))
	if err != nil || n < 1 && n != -1 {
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

// rest returns the unread names that have a prefix, and marks them as read.
func (s *settings) rest(prefix string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if !s.read[name] && strings.HasPrefix(name, prefix) {
			s.read[name], names = true, append(names, name)
		}
	}
	return names
}

func (s *settings) refuse(name, format string, args ...any) {
	s.problems = append(s.problems, strings.Trim(strconv.Quote(name), `"`)+": "+fmt.Sprintf(format, args...))
}

// irrelevant matches the options that do not affect the records of outbox events.
var irrelevant = regexp.MustCompile(`^(` + strings.Join(strings.Fields(`
	tasks\.max.* config\.action\.reload errors\..* offsets?\..* connector\.plugin\.version
	max\.(batch|queue)\.size.* poll\.interval\.ms status\.update\.interval\.ms query\.fetch\.size retriable\..*
	heartbeat\..* topic\.(heartbeat\..*|cache\.size) tombstones\.on\.delete include\.(schema\.changes|unknown\.datatypes)
	snapshot\.(delay\.ms|fetch\.size|lock.*|max\.threads|isolation\.mode) incremental\.snapshot\..* signal\..* notification\..*
	slot\.(max\.retries|retry\.delay\.ms|failover) publication\.autocreate\.mode publish\.via\.partition\.root
	(decimal|hstore|interval|truncate)\.handling\.mode event\.processing\.failure\.handling\.mode
	schema\.(include\.list|whitelist|refresh\.mode|history\..*) database\.(history.*|tcpKeepAlive|server\.id)
	flush\.lsn\.source lsn\.flush\..* xmin\..* replica\.identity\..* message\.key\.columns custom\.metric\.tags predicates.*
	(key|value)\.converter\.(schemas\.(enable|cache\.size)|decimal\.format|delegate\.converter\..*)
	producer\.override\.(acks|batch\.size|buffer\.memory|client\.id|enable\.idempotence|retries|max\..*|.*\.ms|.*\.buffer\.bytes)
`), "|") + `)$`)

// finish refuses the unread options that may matter, and returns the others.
func (s *settings) finish() (ignored []string) {
	for _, name := range s.rest("") {
		if irrelevant.MatchString(name) || s.values[name] == "" {
			ignored = append(ignored, name)
		} else {
			s.refuse(name, "this option is not supported")
		}
	}
	return ignored
}
