package migrationfiles

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/migrate"
)

const upSuffix = ".up.sql"

// golangMigrate writes pairs of up and down files. The tool sends each file as one query.
type golangMigrate struct {
	versions *numbering
	existing []string
}

func openGolangMigrate(t Target, dir directory) (golangMigrate, error) {
	versions, err := openNumbering(t, dir, 6)
	return golangMigrate{versions, dir.names}, err
}

func (g golangMigrate) add(s migrate.Script) content {
	return content{g.versions.next() + "_" + stem(s) + upSuffix, sqlFile(s, "\n")}
}

// index returns the missing down files.
func (g golangMigrate) index(names []string) ([]content, error) {
	var missing []content
	for _, name := range names {
		down := strings.TrimSuffix(name, upSuffix) + ".down.sql"
		if !slices.Contains(g.existing, down) {
			missing = append(missing, content{down, keepTables + "select 1;\n"})
		}
	}
	return missing, nil
}
