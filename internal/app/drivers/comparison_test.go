package drivers

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
)

const comparedRows = 12

// uniqueName returns a name for the topics, streams and data of one test on the shared brokers.
func uniqueName() string { return fmt.Sprintf("compared%016x", rand.Uint64()) }

// orderRows returns rows with four keys, two types and distinct bodies.
func orderRows(name string) []messages.Row {
	rows := make([]messages.Row, comparedRows)
	for i := range rows {
		id, order, kind := outrider.NewID(), fmt.Sprint("order-", i%4), []string{"OrderPlaced", "OrderPaid"}[i%2]
		payload := fmt.Sprintf(`{"test":%q,"n":%d,"customer":{"id":"c%d"}}`, name, i, i%3)
		rows[i].Record = outrider.Record{Row: fmt.Sprint(i + 1), Event: outrider.Event{
			ID: id, AggregateType: "order", AggregateID: order, Key: order, Type: kind, ContentType: "application/json", Payload: []byte(payload)}}
		rows[i].Columns = map[string]string{"event_id": id, "order_id": order, "kind": kind, "payload": payload,
			"tenant": fmt.Sprint("t", i%5), "summary": fmt.Sprintf("summary %d of %s", i, name)}
	}
	return rows
}

func tryComparison(t *testing.T, destination string, o messages.Options) (*messages.Comparison, error) {
	t.Helper()
	c, err := alldrivers.Link(config.Parse("outrider.yaml", []byte("sources: [{name: s, "+postgresSource+"}]\ndestinations: [{name: d, "+destination+"}]"), os.LookupEnv))
	if err != nil {
		t.Fatal(err)
	}
	comparison, err := OpenComparison(t.Context(), c.Sources[0], c.Destinations[0], o, slog.New(slog.DiscardHandler))
	if err == nil {
		t.Cleanup(func() { comparison.Close(t.Context()) })
	}
	return comparison, err
}

// openComparison does not wait for late messages, because the tests publish synchronously.
func openComparison(t *testing.T, destination string, ignore ...string) *messages.Comparison {
	t.Helper()
	comparison, err := tryComparison(t, destination, messages.Options{Wait: time.Nanosecond, IgnoreHeaders: ignore})
	if err != nil {
		t.Fatal(err)
	}
	return comparison
}

// expectDifferences compares the rows. Each of want is "KIND ROWS KEY VALUE", with NAME for name.
func expectDifferences(t *testing.T, c *messages.Comparison, name string, rows []messages.Row, want ...string) messages.Report {
	t.Helper()
	for _, row := range rows {
		c.Add(row)
	}
	report, err := c.Compare(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, d := range report.Differences {
		got = append(got, strings.TrimSpace(strings.ReplaceAll(fmt.Sprint(d.Kind, " ", d.Rows, " ", d.Fix.Key, " ", d.Fix.Value), name, "NAME")))
	}
	if !slices.Equal(got, want) || report.OK() != (len(want) == 0) {
		t.Errorf("got  %q\nwant %q\n%+v", got, want, report)
	}
	return report
}

func TestComparisonRefusesUnreadableDestinations(t *testing.T) {
	t.Parallel()
	for _, destination := range []string{"log: {}", "to: /q, rabbitmq: {urls: ['amqp://127.0.0.1:1']}"} {
		if _, err := tryComparison(t, destination, messages.Options{}); !errors.Is(err, messages.ErrUnreadable) {
			t.Errorf("%s: got %v", destination, err)
		}
	}
}
