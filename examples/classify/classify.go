package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/outrider-dev/outrider/task"
)

type website struct {
	ID string `json:"id"`
}

// classifyWebsite takes a pointer, because the tasks in the application's own table have no payload.
var classifyWebsite = task.Define[*website]("Classify")

// classifier is the handler: it asks the API, unless the answer is there already, and stores
// the answer together with the note that the task is done.
func (a *app) classifier(api string) func(context.Context, *task.Of[*website]) error {
	return func(ctx context.Context, t *task.Of[*website]) error {
		id := t.AggregateID
		if t.Args != nil {
			id = t.Args.ID
		}
		var site string
		var known bool
		err := a.db.QueryRowContext(ctx, `select url, category is not null from websites where id = unhex(replace(?, '-', ''))`, id).Scan(&site, &known)
		if err != nil {
			return fmt.Errorf("website %s: %w", id, err)
		}
		if known {
			return task.Result(ctx, "already classified; the API was not called")
		}
		category, err := ask(ctx, api, site, t.ID)
		if err != nil {
			return err
		}
		if category == "" {
			return task.Result(ctx, "the API returned no category; nothing was stored")
		}
		tx, err := a.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback() // nothing to roll back after the commit
		_, err = tx.ExecContext(ctx, `update websites set category = ?, classified = classified + 1 where id = unhex(replace(?, '-', ''))`, category, id)
		if err != nil {
			return err
		}
		if err := task.Complete(ctx, tx); err != nil {
			return err
		}
		return tx.Commit()
	}
}

// ask makes one call. key is the same for a task each time, so that an API which charges for
// calls knows one that comes again.
func ask(ctx context.Context, api, site, key string) (category string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, api+"?site="+url.QueryEscape(site), http.NoBody)
	if err != nil {
		return "", task.Reject(err)
	}
	req.Header.Set("Idempotency-Key", key)
	_, _, body, err := task.CallAPI(nil, req)
	return fmt.Sprintf("%.100s", body), err
}
