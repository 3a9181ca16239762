package grants

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// plan collects the privileges of one role.
type plan struct {
	Deployment
	objects    []string // as written after ON, in the order of first use
	privileges map[string][]string
}

func (p *plan) postgres() bool { return p.Dialect == outrider.Postgres }

// add records a comma-separated list of privileges.
func (p *plan) add(privileges, object string) {
	if p.privileges[object] == nil {
		p.objects = append(p.objects, object)
	}
	for privilege := range strings.SplitSeq(privileges, ", ") {
		if !slices.Contains(p.privileges[object], privilege) {
			p.privileges[object] = append(p.privileges[object], privilege)
		}
	}
}

func (p *plan) onDatabase(privileges string) {
	if p.postgres() {
		p.add(privileges, "database "+p.quote(p.Database))
	} else {
		p.add(privileges, p.quote(p.Database)+".*")
	}
}

// namespace is the quoted schema, or on MySQL the database, of Outrider's tables.
func (p *plan) namespace() string {
	if p.postgres() {
		return p.quote(p.Schema)
	}
	return p.quote(p.Database)
}

func (p *plan) onTables(privileges string, tables ...string) {
	for _, table := range tables {
		p.add(privileges, p.namespace()+"."+table)
	}
}

func (p *plan) onSequence(privileges, name string) {
	p.add(privileges, "sequence "+p.namespace()+"."+name)
}

// adopted returns the quoted parts of the adopted table's name.
func (p *plan) adopted() (namespace, table string) {
	schema, table := rowstore.CutName(p.Table.Name)
	if schema == "" {
		schema = p.TableSchema
	}
	if schema == "" {
		return p.namespace(), p.quote(table)
	}
	return p.quote(schema), p.quote(table)
}

// onEvents adds privileges on the native or adopted table of events, if there is one.
func (p *plan) onEvents(privileges string) {
	switch {
	case !p.Features[Outbox]:
	case p.Table == nil:
		p.onTables(privileges, "outbox_events")
	default:
		namespace, table := p.adopted()
		if p.postgres() {
			p.add("usage", "schema "+namespace)
		}
		p.add(privileges, namespace+"."+table)
	}
}

func (p *plan) quote(name string) string {
	return sqldb.For(p.Dialect).Quote(name)
}

func (p *plan) statements(user string) []string {
	grantee := p.quote(user)
	if at := strings.LastIndex(user, "@"); at > 0 && !p.postgres() {
		grantee = p.quote(strings.Trim(user[:at], "'")) + "@" + p.quote(strings.Trim(user[at+1:], "'"))
	}
	statements := make([]string, len(p.objects))
	for i, object := range p.objects {
		statements[i] = fmt.Sprintf("grant %s on %s to %s", strings.Join(p.privileges[object], ", "), object, grantee)
	}
	return statements
}
