package migrationfiles

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/migrate"
)

// liquibase writes formatted SQL changelogs, for includeAll. Each statement is a changeset,
// so that Liquibase need not split any.
type liquibase struct{}

func (liquibase) add(s migrate.Script) content {
	var b strings.Builder
	// The logical path keeps the changesets' identity if the directory moves.
	fmt.Fprintf(&b, "--liquibase formatted sql logicalFilePath:%s\n-- %s\n", revision(s), title(s))
	for i, statement := range s.Statements {
		fmt.Fprintf(&b, "\n--changeset outrider:%d splitStatements:false stripComments:false\n%s;\n--rollback empty\n", i+1, statement)
	}
	return content{stem(s) + ".sql", b.String()}
}

func (liquibase) index([]string) ([]content, error) { return nil, nil }
