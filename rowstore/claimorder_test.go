package rowstore_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/onetype"
)

// A table whose owners take tasks in another order has them taken in that.
func TestTasksInTheTablesOrder(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		table := websites
		for _, test := range []struct {
			order []string
			want  string
		}{
			{[]string{"attempt_count desc", "attempted_at nulls last"}, "many attempts, left behind; tried long ago; left behind; tried; never, older; never; few attempts"},
			{[]string{"attempt_count DESC", "attempted_at ASC NULLS FIRST"}, "many attempts, left behind; never, older; never; tried long ago; left behind; tried; few attempts"},
			{[]string{"attempted_at desc nulls first"}, "few attempts; never, older; never; many attempts, left behind; tried; left behind; tried long ago"},
			{[]string{"attempted_at desc nulls last", "created_at desc"}, "many attempts, left behind; tried; left behind; tried long ago; never; never, older; few attempts"},
			{[]string{"created_at"}, "many attempts, left behind; few attempts; left behind; tried long ago; tried; never, older; never"},
		} {
			db.exec(t, `delete from website_category_classification_outbox`)
			ids := map[string]string{}
			add := func(name, status string, attempts, attempted, created int) {
				ids[db.website(t, status, attempts, attempted, created)] = name
			}
			add("never", "PENDING", 5, 0, 10)
			add("never, older", "PENDING", 5, 0, 20)
			add("tried", "PENDING", 5, 900, 30)
			add("tried long ago", "PENDING", 5, 1900, 40)
			add("left behind", "PROCESSING", 5, 1400, 50)
			add("few attempts", "PENDING", 1, 0, 60)
			add("many attempts, left behind", "PROCESSING", 9, 700, 70)
			add("rests", "PENDING", 99, 100, 80)
			add("in hand", "PROCESSING", 99, 100, 90)
			table.ClaimOrder = test.order
			q := db.tasks(t, table, 10*time.Minute)
			var got []string
			for x := take(t, q); x != nil; x = take(t, q) {
				got = append(got, ids[x.ID])
				if x.Again != strings.Contains(ids[x.ID], "left") {
					t.Errorf("%q: again is %v", ids[x.ID], x.Again)
				}
			}
			if got := strings.Join(got, "; "); got != test.want {
				t.Errorf("%v: taken are\n%s, want\n%s", test.order, got, test.want)
			}
		}
	})
}

// Workers that look at the same time each find a task, also where the database has to sort them.
func TestClaimOrderWithSeveralWorkers(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		for i := range 300 {
			db.website(t, "PENDING", i%5, 1000+i, 2000)
		}
		table := websites
		table.ClaimOrder = []string{"attempt_count desc", "attempted_at nulls last"}
		q := db.tasks(t, table, time.Minute)
		var workers sync.WaitGroup
		var taken sync.Map
		for range 8 {
			workers.Go(func() {
				for range 20 {
					x, _, err := takeOne(context.Background(), q, onetype.Params{})
					if err != nil || x == nil {
						t.Errorf("nothing is taken, and hundreds wait: %v", err)
						return
					}
					if _, twice := taken.LoadOrStore(x.ID, true); twice {
						t.Errorf("%s is taken twice", x.ID)
					}
				}
			})
		}
		workers.Wait()
	})
}
