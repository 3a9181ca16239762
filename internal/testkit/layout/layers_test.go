package layout

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A layer is a set of packages, given as a regular expression that matches their whole paths.
type layer struct{ name, packages string }

func (l layer) has(name string) bool {
	return regexp.MustCompile("^(" + l.packages + ")$").MatchString(name)
}

// layers are in order from the top. A package can import from its own layer and those below it.
var layers = []layer{
	{"main", `cmd/outrider`},
	{"commands", `internal/cli`},
	{"command families", `internal/cli/(demo|inspect|migration|operate|retention|serve|setup)`},
	{"command support", `internal/cli/(command|output|selection)`},
	{"embedding", `service(/cloud)?|internal/embedded`},
	{"daemon", `internal/daemon`},
	{"drivers", `internal/drivers(/cloud)?`},
	{"program", `internal/(adopt(/.+)?|daemon/(worker|private)|capture/(pgcdc|debezium(/.+)?)|cli/follow|drivers/(grants|kafkalogin|awslogin))`},
	{"configuration", `internal/config`},
	{"admin", `admin(/.+)?`},
	{"operate", `ops(/internal/.+)?|archive|relayprom|relayotel|outriderotel|internal/filter`},
	{"engine", `relay|task|event|schema(/internal/subset)?|[a-z]+store|[a-z]+sink|rowstore/internal/.+|internal/stream/(logstore|mystream)`},
	{"support", `migrate|schema/internal/ecmaregexp|internal/((sqldb|storekit|sinkkit)(/.+)?|stream/(myorder|myconvert|streamscan)|capture(/header)?|` +
		`observed|readback|cli/(completion|idfile|migrationfiles)|config/dburl|text/(errtext|shell|textfile|yamltext)|backoff|buildinfo|cause|ctxtime|idle|pauses|readahead|recurrence|taskcost|taskfail|typed)`},
	{"contract", `store|sink|route|secret|inbox|outriderpgx|internal/text/(redact|regexlimit|words)`},
	{"root", `\.`},
}

// rowStoreGroups are in order from the top. A package can import only from the groups below it.
var rowStoreGroups = []layer{
	{"public", `rowstore`},
	{"operator actions", `rowstore/internal/(operate|retention)`},
	{"delivery and queries", `rowstore/internal/(delivery|maintenance|tasks|schedules|query|copysql)`},
	{"shared services", `rowstore/internal/(erasure|history|partition|tablecheck|watch)`},
	{"state", `rowstore/internal/state`},
	{"mapping", `rowstore/internal/mapping`},
	{"values", `rowstore/internal/(catalog|usersql)`},
}

var testSupport = layer{"test support", `sinktest|outridertest|internal/(testkit(/.+)?|capture/capturetest)`}

func isProduct(name string) bool { return !isFree(name) && !testSupport.has(name) }

func levelOf(list []layer, name string) int {
	return slices.IndexFunc(list, func(l layer) bool { return l.has(name) })
}

// ownImports returns the packages of this module that p imports.
func ownImports(p pkg) (names []string) {
	for _, path := range p.Imports {
		if strings.HasPrefix(path, module) {
			names = append(names, short(path))
		}
	}
	return names
}

func TestImportsFollowTheLayers(t *testing.T) {
	t.Parallel()
	for name, p := range packages(t) {
		if !isProduct(name) {
			continue
		}
		level := levelOf(layers, name)
		if level < 0 {
			t.Errorf("%s has no layer; add it to layers", name)
			continue
		}
		for _, imported := range ownImports(p) {
			if other := levelOf(layers, imported); other < level {
				t.Errorf("%s (layer %s) must not import %s, which is not in that layer or a lower one", name, layers[level].name, imported)
			}
		}
	}
}

func TestRowStoreImportsFollowTheGroups(t *testing.T) {
	t.Parallel()
	for name, p := range packages(t) {
		if !strings.HasPrefix(name, "rowstore") {
			continue
		}
		level := levelOf(rowStoreGroups, name)
		if level < 0 {
			t.Errorf("%s has no group; add it to rowStoreGroups", name)
			continue
		}
		for _, imported := range ownImports(p) {
			if strings.HasPrefix(imported, "rowstore") && levelOf(rowStoreGroups, imported) <= level {
				t.Errorf("%s (group %s) must not import %s, which is not in a lower group", name, rowStoreGroups[level].name, imported)
			}
		}
	}
}
