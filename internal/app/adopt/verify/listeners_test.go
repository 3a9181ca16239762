package verify

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/adopt/library"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/rowstore"
)

func TestRowsOfOtherHandlersAreInternal(t *testing.T) {
	t.Parallel()
	var columns []rowstore.Column
	for name := range strings.FieldsSeq("id record_key record_type payload status created_at completed_at failure_count next_retry_at partition_no handler_id") {
		columns = append(columns, rowstore.Column{Name: name})
	}
	internal, oldSchema := library.InternalRows(columns), library.InternalRows(columns[:len(columns)-1])
	if !internal(map[string]string{"handler_id": "shop.Mailer#send"}) || internal(map[string]string{"handler_id": "io.KafkaOutboxHandler#handle"}) || oldSchema(nil) {
		t.Error("only the rows of the application's own handlers are internal")
	}
}

func TestRowsOfOtherListenersAreNotCompared(t *testing.T) {
	t.Parallel()
	var columns []rowstore.Column
	for _, name := range []string{"id", "listener_id", "event_type", "serialized_event", "publication_date", "completion_date"} {
		columns = append(columns, rowstore.Column{Name: name})
	}
	for _, c := range []struct {
		listener           string
		excluded, compared bool
	}{
		{"Warehouse.ship()", true, false},
		{"Warehouse.ship()", false, true},
		{"DelegatingEventExternalizer.externalize()", true, true},
	} {
		row := &observed.Row{State: observed.Delivered, Values: map[string]string{"listener_id": c.listener}}
		if c.excluded {
			row.Rejected = []observed.Filter{{Key: "where"}}
		}
		e := evidence{internal: library.InternalRows(columns)}.at(second(1), []*history{newHistory(row, created, second(0))})
		if compared := len(e.rows) == 1; compared != c.compared {
			t.Errorf("%+v: compared is %v", c, compared)
		}
	}
}
