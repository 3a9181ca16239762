// Package compat tests the working tree against the released version: its Go API,
// the names that programs depend on, and the databases that it wrote.
//
// The tests build the release from an archive, so they need no git history. A
// database dump would not do, because PostgreSQL positions belong to one cluster.
// This command, run in the project root, creates the archive:
//
//	git archive --format=tar.gz -9 f607456 -- go.mod go.sum '*.go' '*.sql' \
//		':!*_test.go' ':!*/testdata/*' ':!test' ':!bench' ':!examples'
package compat
