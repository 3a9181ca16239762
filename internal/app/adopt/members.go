package adopt

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// member is a member of the JSON objects in a column.
type member struct {
	name      string
	path      string // the column and the enclosing members, for people
	sql       string
	depth     int      // 1 for a member of the outermost object
	values    []string // of the documents in which it is a string or a number
	nested    bool     // it holds an object, possibly encoded as a string
	count     int      // the documents that have it
	total     int
	universal bool // all documents have it
}

var memberName = regexp.MustCompile(`^[A-Za-z_]\w{0,39}$`)

// readMembers returns the members of a column's documents, two levels deep, most frequent first.
func readMembers(table *sample.Table, c rowstore.Column) []member {
	documents, byPath := table.Documents(c), map[string]*member{}
	var visit func(d sample.Document, parent []string)
	visit = func(d sample.Document, parent []string) {
		for name, raw := range d {
			if !memberName.MatchString(name) {
				continue
			}
			path := append(slices.Clone(parent), name)
			key := c.Name + "." + strings.Join(path, ".")
			if byPath[key] == nil {
				byPath[key] = &member{name: name, path: key, sql: table.MemberSQL(c, path...), depth: len(path), total: len(documents)}
			}
			x, text, inner := byPath[key], d.Text(name), sample.ParseDocument(raw)
			x.count++
			x.universal = x.count == x.total
			if inner != nil || sample.ParseDocument([]byte(text)) != nil {
				x.nested = true
			} else if text != "" {
				x.values = append(x.values, text)
			}
			if len(parent) == 0 {
				visit(inner, path)
			}
		}
	}
	for _, d := range documents {
		visit(d, nil)
	}
	var members []member
	for _, x := range byPath {
		members = append(members, *x)
	}
	slices.SortFunc(members, func(a, b member) int {
		return cmp.Or(b.count-a.count, a.depth-b.depth, strings.Compare(a.path, b.path))
	})
	return members
}

func matchMembers(members []member, match func(member) bool) []member {
	return slices.DeleteFunc(slices.Clone(members), func(x member) bool { return !match(x) })
}

func (x member) isScalar() bool { return len(x.values) > 0 }

// describe is a line of evidence. It shows no values, because payloads often hold personal data.
func (x member) describe() string {
	text := fmt.Sprintf("%s: in %d of %d sampled documents", x.path, x.count, x.total)
	if x.nested {
		return text + ", as an object"
	}
	return fmt.Sprintf("%s; distinct values: %d", text, len(slices.Compact(slices.Sorted(slices.Values(x.values)))))
}
