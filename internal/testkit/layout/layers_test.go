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

// layers are in order from the top. A package belongs to the first that matches, and
// can import from its own layer and those below it.
var layers = []layer{
	{"main", `cmd/outrider`},
	{"commands", `internal/app/cli`},
	{"command families", `internal/app/cli/(demo|inspect|migration|operate|retention|serve|setup)`},
	{"command support", `internal/app/cli/(command|output|selection)`},
	{"embedding", `service|internal/app/embedded`},
	{"daemon", `internal/app/daemon`},
	{"built-in drivers", `internal/app/drivers`},
	{"optional drivers", `service/.+|internal/app/drivers/alldrivers`},
	{"parts of the program", `internal/app/.+`},
	{"admin", `admin(/.+)?`},
	{"operate", `(ops|archive)(/.+)?|relayprom|relayotel|outriderotel`},
	{"engine", `relay|task|event|(schema|[a-z]+store|[a-z]+sink)(/.+)?|internal/stream/(logstore|mystream)`},
	{"support", `migrate|internal/(buildinfo|capture|opskit|sinkkit|sqldb|storekit|stream|taskkit|timing)(/.+)?|internal/text/errtext`},
	{"contract", `store|sink|route|secret|inbox|outriderpgx|internal/text/.+`},
	{"root", `\.`},
}

// rowStoreGroups are in order from the top. A package can import only from the groups below it.
var rowStoreGroups = []layer{
	{"public", `rowstore`},
	{"operator actions", `rowstore/internal/(operate|retention)`},
	{"delivery and queries", `rowstore/internal/(delivery|maintenance|tasks|schedules|batches|query|copysql)`},
	{"shared services", `rowstore/internal/(erasure|history|partition|tablecheck|watch)`},
	{"state", `rowstore/internal/state`},
	{"mapping", `rowstore/internal/mapping`},
	{"values", `rowstore/internal/(catalog|usersql)`},
}

var testSupport = layer{"test support", `sinktest|outridertest|internal/(taskkit/emptytasks|testkit(/.+)?|capture/capturetest)`}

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

func TestChannelKnowsNoHTTP(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"internal/app/embedded/channel", "internal/taskkit/taskcall", "internal/sinkkit/headerfield"} {
		imports := packages(t)[name].Imports
		if len(imports) == 0 || slices.ContainsFunc(imports, func(path string) bool { return strings.Contains(path, "/http") }) {
			t.Errorf("%s imports %v", name, imports)
		}
	}
}
