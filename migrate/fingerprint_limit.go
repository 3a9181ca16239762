package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
)

// fingerprintPrefix precedes a statement that computes a fingerprint. MariaDB truncates
// json_arrayagg at group_concat_max_len; MySQL does not, and ignores the comment.
func (m *migrator) fingerprintPrefix() string {
	if m.Dialect != outrider.MySQL {
		return ""
	}
	return "/*M! set statement group_concat_max_len = 1048576 for */\n"
}

// checkFingerprints rejects truncated fingerprints, which would look like missing columns.
func checkFingerprints(history []applied, current string) error {
	if isMalformed(current) {
		return outrider.WithHint(errors.New("the server returned a truncated description of the schema"),
			"set group_concat_max_len to 1048576 or more")
	}
	for _, a := range history {
		if isMalformed(a.fingerprint) {
			return outrider.WithHint(fmt.Errorf("cannot parse the schema fingerprint of version %d in outbox_migrations", a.version),
				"copy that row's fingerprint from a backup or from a newly migrated database")
		}
	}
	return nil
}

func isMalformed(fingerprint string) bool {
	return strings.HasPrefix(fingerprint, "[") && json.Unmarshal([]byte(fingerprint), new([]string)) != nil
}
