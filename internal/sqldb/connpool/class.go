package connpool

import (
	"context"
	"time"
)

// Class determines which connections a caller can get.
type Class int

const (
	// Delivery is for claims, commits and polls. It can use all of Size.Limit.
	Delivery Class = iota
	// Background is for reports, cleanups, bulk operations and the console. It can use half of Size.Limit.
	Background
	// Renewal is for extending a lease or a claim. It comes first, and has one connection beyond Size.Limit.
	Renewal
	// Tasks is Delivery for workers that share the pool with a relay. It leaves a connection for
	// Delivery, so that a lock on the task table does not stop events.
	Tasks
	// taskRenewal is Renewal for a Client of class Tasks. It leaves that connection too.
	taskRenewal
	// Dedicated is for a session that holds a lock or listens. It gets a new connection, which does
	// not count toward Size.Limit and is closed after its use.
	Dedicated
)

func (c Class) delivers() bool { return c == Delivery || c == Tasks }
func (c Class) renews() bool   { return c == Renewal || c == taskRenewal }

// patience is how long a caller waits for an existing connection before the pool grows, and then for
// the new one before it takes any that is idle.
func (c Class) patience() time.Duration {
	switch c {
	case Delivery, Tasks:
		return 20 * time.Millisecond
	case Background:
		return 100 * time.Millisecond
	case Dedicated: // only a new connection can find a new primary
		return 500 * time.Millisecond
	default:
		return 0
	}
}

type (
	classKey struct{}
	poolKey  struct{}
)

// As returns a context under which each Client uses class instead of its own. Other pools ignore it.
func As(ctx context.Context, class Class) context.Context {
	return context.WithValue(ctx, classKey{}, class)
}

// ClassOf returns the argument of As, or fallback.
func ClassOf(ctx context.Context, fallback Class) Class {
	if class, ok := ctx.Value(classKey{}).(Class); ok {
		return class
	}
	return fallback
}

// With returns a context under which the constructors of the public stores use p, which may be nil.
// The class of that context becomes the store's.
func With(ctx context.Context, p *Pool) context.Context { return context.WithValue(ctx, poolKey{}, p) }

// From returns the argument of With, or nil.
func From(ctx context.Context) *Pool {
	p, _ := ctx.Value(poolKey{}).(*Pool)
	return p
}
