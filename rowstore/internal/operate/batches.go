package operate

import (
	"context"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// EndBatch implements store.BatchOperator.
func (p *Operator) EndBatch(ctx context.Context, name string, admit func(store.Batch) error, record func(context.Context, outrider.Execer) error) error {
	o := p.outbox
	if err := o.Batches.Require(); err != nil {
		return err
	}
	return o.DB.Write(ctx, func(t *state.Tx) error {
		// An application takes this lock to add members, so the next query sees all of them.
		if err := t.Rows(nil, `select name from {batches} where name = ?`+t.ForUpdate(), name); err != nil {
			return o.Batches.Explain(err)
		}
		b, err := o.Batches.Find(t, name)
		if err == nil {
			err = admit(b)
		}
		if err == nil {
			err = o.Batches.End(t, []string{name})
		}
		if err != nil {
			return o.Batches.Explain(err)
		}
		return record(ctx, t.Conn)
	})
}
