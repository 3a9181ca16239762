// Package tasks has benchmarks that compare Outrider's task queue with River and with plain SQL.
// It is a module of its own, so that Outrider does not depend on River. Run them with make bench-tasks.
package tasks
