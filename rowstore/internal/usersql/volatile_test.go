package usersql

import (
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestVolatileIdentityIsRefused(t *testing.T) {
	t.Parallel()
	for text, refused := range map[string]bool{
		"gen_random_uuid()": true, "coalesce(uuid, UUID /* new */ ())": true, "pg_catalog.random()::text": true, "id || current_timestamp": true,
		"uuid": false, "md5(id::text)::uuid": false, "'uuid()' || id": false, `"current_date"`: false, "id -- random()": false,
	} {
		if _, err := Parse(outrider.Postgres, "event_id", text, Field); (err != nil) != refused {
			t.Errorf("event_id: %s: got %v", text, err)
		}
		if _, err := Parse(outrider.Postgres, "header_columns[0]", text, Field); err != nil {
			t.Errorf("header_columns: %s: %v", text, err)
		}
	}
}
