package migrationfiles

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider/migrate"
)

// flyway writes repeatable migrations by default. They need no version, so they cannot collide
// with the application's, and a set that is added later is not out of order.
type flyway struct {
	after string
	last  int // of the versions AFTER.1, AFTER.2 and so on
}

var (
	flywayVersion = regexp.MustCompile(`^\d+([._]\d+)*$`)
	flywayFile    = regexp.MustCompile(`^V([\d._]+?)__`)
)

func openFlyway(t Target, dir directory) (*flyway, error) {
	f := &flyway{after: strings.ReplaceAll(t.After, "_", ".")}
	if t.After != "" && !flywayVersion.MatchString(t.After) {
		return nil, fmt.Errorf("--after must be a Flyway version, such as 12 or 1.4, got %q", t.After)
	}
	for _, name := range dir.names {
		var n int
		if match := flywayFile.FindStringSubmatch(name); match != nil {
			if _, err := fmt.Sscanf(strings.ReplaceAll(match[1], "_", "."), f.after+".%d", &n); err == nil {
				f.last = max(f.last, n)
			}
		}
	}
	return f, nil
}

func (f *flyway) add(s migrate.Script) content {
	prefix := "R"
	if f.after != "" {
		f.last++
		prefix = fmt.Sprintf("V%s.%d", f.after, f.last)
	}
	return content{prefix + "__" + stem(s) + ".sql", sqlFile(s, "\n")}
}

func (*flyway) index([]string) ([]content, error) { return nil, nil }
