package taskfail

import (
	"encoding/json"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// MessageOf returns the message with which a sink sends a task.
func MessageOf(t *store.Task, to string) sink.Message {
	m := sink.Message{Record: t.Record, To: to, Redelivery: t.Again || t.Attempts > 1, MaxAttempts: t.MaxAttempts, Batch: t.Batch}
	if t.Failure != nil {
		m.Failure, _ = json.Marshal(t.Failure) //nolint:errchkjson // it has only strings and booleans
	}
	return m
}
