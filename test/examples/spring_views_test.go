package examples

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestSpringGuideShowsTheViewExample(t *testing.T) {
	t.Parallel()
	blocks := doctest.Read(t, "docs/guides/spring.md").Blocks("java", "properties", "sql")
	for id, file := range map[string]string{
		"view": "java/example/views/Orders.java", "view-properties": "resources/application.properties", "view-tables": "resources/schema.sql",
	} {
		i := slices.IndexFunc(blocks, func(b doctest.Block) bool { return b.ID == id })
		code := doctest.Read(t, "examples/spring/views/src/main/"+file).Text
		if i < 0 || !strings.HasSuffix(code, blocks[i].Code) {
			t.Errorf("the block %s of spring.md is not the end of %s", id, file)
		}
		if id == "view-properties" && strings.Count(code, "outrider.") != 1 {
			t.Errorf("%s needs more than one of Outrider's properties", file)
		}
	}
}

// The first instance is replaced while events flow, and the second is killed inside a transaction of the listener.
func TestSpringViewStaysInOrder(t *testing.T) {
	t.Parallel()
	const orders = 8
	d := deploySpring(t, "views", testdb.Postgres)
	history, step := "placed", 0
	change := func(i *instance) {
		for range 3 {
			step++
			history += fmt.Sprint(" ", step)
			for id := range orders {
				i.post(http.StatusOK, fmt.Sprintf("/orders/%d/%d", id, step), "")
			}
		}
	}
	old := d.startInstance("old")
	for id := range orders {
		old.post(http.StatusOK, fmt.Sprint("/orders/", id), "")
	}
	d.await(orders, "order_view")

	d.exec(`create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(0.05); return new; end';
		create trigger slow before update on order_view for each row execute function slow()`)
	next := d.startInstance("next")
	change(old)
	d.must(old.app.Process.Signal(syscall.SIGTERM))
	change(next)
	<-old.app.exited

	killWriter := d.blockWrites("update", "order_view")
	change(next)
	killWriter(next.app)
	change(d.startInstance("last"))

	d.await(orders*(step+1), "inbox_events")
	d.expect(orders, "order_view where history = '"+history+"'")
}
