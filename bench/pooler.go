package main

import (
	"context"
	"net/url"
)

// drainPooled is drainKafka with one relay that connects through the transaction pooler.
func drainPooled(ctx context.Context, e *env) (sample, error) {
	u, err := url.Parse(e.pooler)
	if err != nil {
		return nil, err
	}
	n := e.drained()
	d, err := e.filled(ctx, n)
	if err != nil {
		return nil, err
	}
	defer d.drop()
	u.Path = "/" + d.name
	s, err := toKafka(ctx, e, &database{dsn: u.String()}, n, e.relaySpecs(1)...)
	if err != nil {
		return nil, err
	}
	return s, d.expect(ctx, n, journalled)
}
