// Package compat tests the working tree against each released version: its Go API,
// the names that programs depend on, and the databases and archives that it wrote.
//
// The interfaces of each release are recorded in testdata/COMMIT, so comparing them builds no release.
// In the full form, the upgrade tests use all releases. In the short form, they use the newest one,
// or the newest one with an older schema if they test a migration.
// To add a release, create its archive, append it to releases, and run the tests with -record.
// Also record the clients' APIs, as described in clients/README.md.
//
// The tests build a release from an archive, so they need no git history. A
// database dump would not do, because PostgreSQL positions belong to one cluster.
// A release is compiled with the working tree's versions of its dependencies.
// These commands, run in the project root, create the archives:
//
//	git archive --format=tar.gz -9 f607456 -- go.mod go.sum '*.go' '*.sql' \
//		':!*_test.go' ':!*/testdata/*' ':!test' ':!bench' ':!examples'
//
//	git archive --format=tar.gz -9 ee3bd76 -- go.mod go.sum '*.go' '*.sql' '*.tmpl' \
//		admin/internal/console internal/completion internal/config/outrider.schema.json \
//		admin/testdata/routes.txt docs/reference/metrics.md docs/reference/doctor.md \
//		':!*_test.go' ':!*/testdata/*.go' ':!*/testdata/*.sql' ':!test' ':!bench' ':!examples' ':!deploy'
//
// For e627a29, add internal/buildinfo/archive.txt and ':!clients' to the second command.
// For 514a691 and later releases, also replace internal/completion with internal/cli/completion.
package compat
