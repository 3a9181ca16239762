package connector

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// table finds the outbox among the connector's tables, and describes its columns.
type table struct {
	*settings
	dialect outrider.Dialect
	db      *sql.DB // can be nil
	// prefix starts the topics of change events. prefixOption is the option that sets it.
	prefix, prefixOption string

	name    string
	pattern string            // the list of included tables, if it leaves the name open
	shared  bool              // the connector can capture other tables too
	columns map[string]column // nil if the types are assumed
	used    []string          // the columns that records are made from
	assumed []string          // those whose type matters, each with the assumed type
}

var (
	tableName       = regexp.MustCompile(`^[\pL\pN_ \x{E000}\x{E001}-]+(\.[\pL\pN_ \x{E000}\x{E001}-]+)?$`)
	patternLiterals = strings.NewReplacer(`\\.`, ".", `\.`, ".", "[.]", ".", `"`, "", "`", "")
	alternatives    = regexp.MustCompile(`^([^()|]*)\((?:\?:)?([^()]*)\)([^()|]*)$`)
	auxiliaryTable  = regexp.MustCompile(`(?i)heartbeat|signal`)
)

func (t *table) topic(name string) string { return t.prefix + "." + name }

// choose sets the name, and reads the columns if there is a database.
func (t *table) choose(ctx context.Context, stated string) error {
	option := "table.include.list"
	if t.values[option] == "" && t.values["table.whitelist"] != "" {
		option = "table.whitelist"
	}
	list := t.deferred(option, "")
	// A list under a name that this version ignores still shows which table is meant.
	names, exact := literalTables(cmp.Or(list, t.retired["table.include.list"], t.retired["table.whitelist"]))
	if t.name = stated; stated == "" {
		candidates, err := t.candidates(ctx, list, names, exact)
		if err != nil {
			return err
		}
		if t.name = t.likeliest(candidates); len(candidates) > 1 {
			t.warn("%s: %q was taken as the outbox among %q; select another with --table SCHEMA.TABLE", t.spelled(option), t.name, candidates)
		}
	}
	others := slices.DeleteFunc(names, func(name string) bool { return strings.EqualFold(name, t.name) || auxiliaryTable.MatchString(name) })
	switch t.shared = true; {
	case t.name == "":
		t.pattern = list
		t.name = t.variable("OUTBOX_TABLE", "the outbox as SCHEMA.TABLE, or import again with --table or --db")
		t.differs(option, "does not name one table; Outrider sends only the rows of the table in OUTBOX_TABLE")
	case !tableName.MatchString(t.name):
		t.refuse("--table", "%q is not SCHEMA.TABLE", t.name)
	case list == "" || !exact:
		t.differs(option, "Debezium %s can capture other tables too; Outrider sends only the rows of %s", t.version, t.name)
	case len(others) > 0:
		t.differs(option, "Outrider sends only the rows of %s, and not those of %q; import each further outbox with --table", t.name, others)
	default:
		t.shared = false
	}
	t.checkFilters(option)
	if t.db == nil || len(t.problems) > 0 {
		return nil
	}
	if isDeferred(t.name) {
		return fmt.Errorf("%s: cannot tell which table is the outbox; select it with --table SCHEMA.TABLE", t.spelled(option))
	}
	return t.readColumns(ctx)
}

// literalTables returns the entries of a list that name one table each, and whether all do.
func literalTables(list string) (names []string, exact bool) {
	exact = list != ""
	for _, entry := range splitList(list) {
		entry = strings.Trim(patternLiterals.Replace(entry), "^$")
		parts := alternatives.FindStringSubmatch(entry)
		if parts == nil || len(parts[1])+len(parts[3]) > maxTableBytes {
			parts = []string{entry, "", entry, ""}
		}
		for choice := range strings.SplitSeq(parts[2], "|") {
			if name := parts[1] + choice + parts[3]; tableName.MatchString(name) {
				names = append(names, name)
			} else {
				exact = false
			}
		}
	}
	return names, exact
}

// candidates returns the tables that can be the outbox. For a pattern, it searches the database.
func (t *table) candidates(ctx context.Context, list string, names []string, exact bool) ([]string, error) {
	if exact && (t.db == nil || !isDeferred(list)) {
		return names, nil
	}
	if t.db == nil {
		// A table that is listed next to a pattern is not the outbox if the pattern is more likely to be.
		mentioned := strings.Contains(strings.ToLower(list), "outbox")
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !strings.Contains(strings.ToLower(name), "outbox") && (mentioned || auxiliaryTable.MatchString(name))
		}), nil
	}
	payload := "payload"
	for _, option := range t.names("transforms.") {
		if strings.HasSuffix(option, ".table.field.event.payload") {
			payload = t.values[option]
		}
	}
	found, err := t.tablesWith(ctx, payload)
	return slices.DeleteFunc(found, func(name string) bool { return list != "" && !t.matchesAny(list, name, true) || t.filter(name) != "" }), err
}

// likeliest prefers a table that a router's predicate selects, and then one that is named like an outbox.
func (t *table) likeliest(candidates []string) (best string) {
	highest := -1
	routers := slices.DeleteFunc(t.names("transforms."), func(option string) bool { return t.values[option] != eventRouter })
	for _, name := range candidates {
		score := 0
		for _, option := range routers {
			prefix := strings.TrimSuffix(option, "type")
			if t.values[prefix+"predicate"] != "" && t.applies(prefix, topicSet{prefix: t.topic(name), exact: true}) == always {
				score = 4
			}
		}
		if strings.Contains(strings.ToLower(name), "outbox") {
			score += 2
		}
		if !auxiliaryTable.MatchString(name) {
			score++
		}
		if score > highest {
			best, highest = name, score
		}
	}
	return best
}

// filter returns the option, other than the list of included tables, that keeps Debezium from capturing a table.
func (t *table) filter(name string) string {
	schema, _, _ := strings.Cut(name, ".")
	level := "schema"
	if t.dialect == outrider.MySQL {
		level = "database"
	}
	for _, suffix := range []string{".include.list", ".whitelist"} {
		if list := t.values[level+suffix]; list != "" && !t.matchesAny(list, schema, true) {
			return level + suffix
		}
	}
	for _, suffix := range []string{".exclude.list", ".blacklist"} {
		if t.matchesAny(t.values[level+suffix], schema, false) {
			return level + suffix
		} else if t.matchesAny(t.values["table"+suffix], name, false) {
			return "table" + suffix
		}
	}
	return ""
}

func (t *table) checkFilters(listOption string) {
	if !strings.Contains(t.name, ".") && !isDeferred(t.name) {
		if t.values[listOption] == t.name {
			t.differs(listOption, "%q has no schema, so it matches no table in Debezium; Outrider sends the rows of that table", t.name)
		}
		if database := cmp.Or(t.values["database.include.list"], t.values["database.whitelist"]); t.dialect == outrider.Postgres {
			t.name = "public." + t.name
		} else if tableName.MatchString(database) {
			t.name = database + "." + t.name
		}
	} else if option := t.filter(t.name); option != "" {
		t.differs(option, "keeps Debezium from capturing %s; Outrider sends its rows", t.name)
	}
}
