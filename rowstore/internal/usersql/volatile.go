package usersql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

var (
	// identityKeys are the settings by which consumers drop duplicates and the relay orders events.
	identityKeys = []string{"event_id", "key", "aggregate_type", "aggregate_id"}

	volatileFunctions = []string{
		"gen_random_uuid", "gen_random_bytes", "uuid_generate_v1", "uuid_generate_v1mc", "uuid_generate_v4", "uuidv4", "uuidv7",
		"uuid", "uuid_short", "uuid_v4", "uuid_v7", "sys_guid", "rand", "random", "random_normal", "random_bytes", "randomblob", "nextval",
		"now", "sysdate", "clock_timestamp", "statement_timestamp", "transaction_timestamp", "timeofday", "curdate", "curtime",
	}
	// volatileKeywords need no parentheses.
	volatileKeywords = []string{"current_timestamp", "current_date", "current_time", "localtimestamp", "localtime", "utc_timestamp"}
)

// refuseVolatile refuses an expression that uses a built-in source of random values or of the current time.
func refuseVolatile(kind outrider.Dialect, text string) error {
	for previous := ""; text != ""; {
		t, err := sqldb.FirstToken(kind, text)
		if err != nil {
			return err
		}
		if text = text[len(t.Text):]; t.IsBlank() {
			continue
		}
		name := strings.ToLower(t.Text)
		if name == "(" && slices.Contains(volatileFunctions, previous) {
			name = previous
		} else if previous = name; !slices.Contains(volatileKeywords, name) {
			continue
		}
		return fmt.Errorf("uses %s, so each attempt would have another value; compute the value from the row's columns", name)
	}
	return nil
}
