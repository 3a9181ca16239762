package adopt

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/rowstore"
)

// A mapping is written to a file and given as answers. Both must yield the same mapping.
func TestWrittenMappingIsReadBack(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 400 {
		var used []string
		text := func() string { // distinct, because a column or a status value can have only one role
			for {
				if s := testkit.AwkwardText(random); s != "NULL" && !strings.Contains(s, "=") && !slices.Contains(used, s) {
					used = append(used, s)
					return s
				}
			}
		}
		literal := func() string { return "'" + strings.ReplaceAll(text(), "'", "''") + "'" }
		want := rowstore.Table{
			Name: text(), ID: text(), Payload: text(), Type: "=" + text(), Key: rowstore.SQL(literal()), Where: "a = " + literal(),
			Order: []string{text(), text()}, Except: []string{text()}, HeaderColumns: []string{text(), text() + "=" + rowstore.SQL(literal())},
			Status: &rowstore.Status{Column: text(), Pending: text(), Published: text()}, AlsoPending: []string{text()},
			OnDelivery: map[string]string{text(): text(), text(): rowstore.SQL(literal())},
		}
		table := &sample.Table{}
		for _, name := range used {
			table.Columns = append(table.Columns, rowstore.Column{Name: name})
		}
		file := mappingText(&Report{Lines: mappingLines(&want, map[string]string{"id": text(), "except": text()}, nil)})
		loaded, err := loadMapping(t, file)
		if err != nil {
			t.Fatalf("%v in\n%s", err, file)
		}
		var answered Facts
		for _, s := range settings {
			value := s.format(&want)
			if value == "" {
				continue
			}
			if err := answered.set(s.key, value, table); err != nil {
				t.Fatalf("%s: %s: %v", s.key, value, err)
			}
			for source, got := range map[string]*rowstore.Table{"file": loaded, "answer": &answered.Table} {
				if s.format(got) != value {
					t.Fatalf("%s: the %s %s is read as %s", s.key, source, value, s.format(got))
				}
			}
		}
	}
}
