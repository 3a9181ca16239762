package rowstore_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
)

func TestFutureCreationTimesAreReported(t *testing.T) {
	for _, id := range []string{"bigint", "varchar(9)"} {
		t.Run(id, func(t *testing.T) {
			onEach(t, `create table coupons (id `+id+` primary key, payload text, created_at bigint, sent_at bigint)`, func(t *testing.T, db *database) {
				s := db.open(t, rowstore.Table{Name: "coupons", Payload: "payload", CreatedAt: "created_at", PublishedAt: "sent_at"})
				for i, ahead := range []time.Duration{time.Minute, 3 * time.Hour} {
					db.exec(t, fmt.Sprintf(`insert into coupons (id, created_at) values ('%d', %d)`, i, time.Now().Add(ahead).UnixMilli()))
					if got := statusWarnings(t, s); strings.Contains(got, "in the future") != (ahead > time.Hour) {
						t.Errorf("%v ahead: %q", ahead, got)
					}
				}
			})
		})
	}
}
