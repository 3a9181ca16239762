package connector

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Version is a release series of Debezium: 100 times the major version plus the minor version.
type Version int

const (
	oldest Version = 10
	last1x Version = 109
	// newest is the version that test/debezium runs.
	newest Version = 307
	never  Version = 1 << 30
)

var (
	versionForm     = regexp.MustCompile(`^v?(\d{1,2})\.(\d{1,2})(?:$|\.)`)
	artifactVersion = regexp.MustCompile(`debezium(?:/connect|/server|-connector-(?:postgres|postgresql|mysql|mariadb))[:/-](\d+\.\d+)`)
)

// ParseVersion accepts forms such as 2.7 and 2.7.3.Final.
func ParseVersion(text string) (Version, error) {
	var v Version
	if parts := versionForm.FindStringSubmatch(text); parts != nil {
		major, _ := strconv.Atoi(parts[1]) // both are digits
		minor, _ := strconv.Atoi(parts[2])
		v = Version(major*100 + minor)
	}
	if v < oldest {
		return 0, fmt.Errorf("%q is not a version such as 2.7, from %s on", text, oldest)
	}
	return v, nil
}

func (v Version) String() string { return fmt.Sprintf("%d.%d", int(v/100), int(v%100)) }

func versionIn(text string) (v Version) {
	if parts := artifactVersion.FindStringSubmatch(text); parts != nil {
		v, _ = ParseVersion(parts[1]) // 0 means unknown
	}
	return v
}

// lifetime is the range of versions that define some options.
type lifetime struct {
	names       *regexp.Regexp
	first, last Version
}

// These lists have only the options that can affect an import.
var (
	connectorLifetimes = []lifetime{
		{anyOf(`slot\.drop_on_stop`), oldest, 100},
		{anyOf(`database\.server\.name (table|schema|database|column)\.(white|black)list database\.history.* sanitize\.field\.names`), oldest, last1x},
		{anyOf(`binary\.handling\.mode`), 102, never},
		{anyOf(`(table|schema|database|column)\.(in|ex)clude\.list`), 103, never},
		{anyOf(`schema\.name\.adjustment\.mode`), 109, never},
		{anyOf(`topic\.(prefix|delimiter|naming\.strategy) schema\.history\.internal.*`), 200, never},
		{anyOf(`field\.name\.adjustment\.mode`), 202, never},
		{anyOf(`extended\.headers\.enabled`), 302, never},
	}
	routerLifetimes = []lifetime{
		{anyOf(`table\.field\.event\.payload\.id debezium\.op\.invalid\.behavior`), oldest, last1x},
		{anyOf(`tracing\..*`), 104, never},
		{anyOf(`table\.expand\.json\.payload table\.op\.invalid\.behavior`), 108, never},
		{anyOf(`table\.json\.payload\.null\.behavior`), 201, never},
		{anyOf(`field\.name\.adjustment\.mode`), 202, never},
		{anyOf(`table\.json\.payload\.empty\.array\.behavior`), 307, never},
	}
)

// anyOf compiles patterns that are separated by white space.
func anyOf(patterns string) *regexp.Regexp {
	return regexp.MustCompile(`^(?:` + strings.Join(strings.Fields(patterns), "|") + `)$`)
}

// chooseVersion uses a known version. Otherwise it assumes the newest that could start the connector.
func (s *settings) chooseVersion(stated, named Version) {
	const advice = "use --debezium-version X.Y if that is wrong"
	oldHistory := len(s.names("database.history")) > 0 && len(s.names("schema.history.internal")) == 0 && !strings.Contains(s.values["connector.class"], "Postgres")
	switch {
	case stated != 0:
		s.version = stated
	case named != 0:
		s.version = named
		s.warn("Debezium %s was assumed, because an image or plug-in has that version; %s", named, advice)
	case s.values["database.server.name"] != "" && (s.values["topic.prefix"] == "" || oldHistory):
		s.version = last1x
		s.warn("Debezium %s was assumed, because the connector has only the required options of 1.x; "+
			"versions before 1.2 wrap the payload in an envelope, and those before 1.8 do not expand it; %s", last1x, advice)
	default:
		s.version = newest
		s.warn("Debezium %s was assumed; versions before 3.2 send no __debezium.context headers, and those before 3.4 no runId among them; %s", newest, advice)
	}
	if s.version > newest {
		s.warn("the options of Debezium %s are not known; those of %s were applied", s.version, newest)
	}
	s.Version = s.version.String()
	s.retire("", connectorLifetimes)
}

// retire sets aside the options under a prefix that the version does not define.
func (s *settings) retire(prefix string, lifetimes []lifetime) {
	for _, name := range s.names(prefix) {
		for _, l := range lifetimes {
			if l.names.MatchString(name[len(prefix):]) && (s.version < l.first || s.version > l.last) {
				s.retired[name] = s.values[name]
				delete(s.values, name)
			}
		}
	}
}
