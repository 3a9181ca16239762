package ops

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// listedPayloadBytes is how much of each payload PayloadBeginnings returns.
const listedPayloadBytes = 100

// PayloadBeginnings returns the first 100 bytes of the payloads of up to 1,000 rows, by row ID,
// after it has applied the context's Mask. It reads one page of the store, so it can omit the rows
// after very large payloads. It also omits the payloads that are empty, erased or hidden.
func (q *Queries) PayloadBeginnings(ctx context.Context, rows []string) (map[string]Payload, error) {
	mask, payloads := maskOf(ctx), map[string]Payload{}
	if mask.All || len(rows) == 0 {
		return payloads, nil
	}
	page, err := q.scan(withoutMask(ctx), store.ScanParams{Rows: rows, Limit: store.MaxRows, Content: store.WithPayload}) // its errors are not used
	if err != nil {
		return nil, wrap("read payloads", err)
	}
	for _, e := range page.Events {
		if e.Record == nil || e.Erased {
			continue
		}
		if p := mask.Preview(e.Record.Payload, listedPayloadBytes); p.Size > 0 && !p.Hidden {
			payloads[e.Row] = p
		}
	}
	return payloads, nil
}
