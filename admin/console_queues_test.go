package admin

import (
	"html"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestOverviewLinksToTheQueuedTasksOfEachGroup(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	for group, n := range map[string]int{"<b>, *": 4, "beta": 3, "": 2} {
		must(o.tasks.Config().DB.Exec(`insert into outbox_tasks (task_type, group_key) values `+strings.Repeat(`, ('sync', ?1)`, n)[2:], group))
	}
	page := o.see("/?tasks=1", "No estimate: no running worker has reported")
	for label, want := range map[string]int{"<b>sync</b>": 9, "&lt;b&gt;, *": 4, "beta": 3, "No group": 2} {
		link := regexp.MustCompile(`href="([^"]+)">` + regexp.QuoteMeta(label) + `</a></td><td>(\d+)<`).FindStringSubmatch(page)
		if link == nil {
			t.Fatalf("%s has no row:\n%s", label, page)
		}
		ids := map[string]bool{}
		for _, id := range regexp.MustCompile(`/event\?id=(\d+)`).FindAllStringSubmatch(o.see(html.UnescapeString(link[1]), ""), -1) {
			ids[id[1]] = true
		}
		if link[2] != strconv.Itoa(want) || len(ids) != want {
			t.Errorf("%s has the count %s, and its list has %d tasks; want %d", label, link[2], len(ids), want)
		}
	}
}

func TestOverviewHasNoMinimumOfZeroRetries(t *testing.T) {
	t.Parallel()
	o := newTaskOperator(t)
	must(o.tasks.Config().DB.Exec(`insert into outbox_tasks (task_type, available_at)
		with recursive c (i) as (select 1 union all select i + 1 from c where i < 10001) select 'mail', ? from c`, time.Now().Add(time.Hour).UnixMicro()))
	o.see("/?tasks=1", "none found retrying")
}
