// Package compat tests the two promises of the changelog: the programs of the previous release's manual
// keep working, and the databases and archives that any release wrote open whole.
//
// testdata/COMMIT.tar.gz has the source of each release that is needed to write a distinct kind of stored data.
// In the full form, the upgrade tests use all of them. In the short form, they use the newest one,
// or the newest one with an older schema if they test a migration. A database dump would not do,
// because PostgreSQL positions belong to one cluster. The tests need no git history, and compile
// a release with the working tree's versions of its dependencies.
//
// testdata/manual.tar.gz has the manual and the examples of the previous release.
//
// After a release, run these commands in the project root. Then append the release to releases, and empty upgradeSteps.
//
//	git archive --format=tar.gz -9 -o test/compat/testdata/COMMIT.tar.gz COMMIT -- go.mod go.sum '*.go' '*.sql' '*.tmpl' \
//		admin/internal/console internal/app/cli/completion internal/app/config/outrider.schema.json internal/buildinfo/archive.txt \
//		':!*_test.go' ':!*/testdata/*' ':!test' ':!bench' ':!examples' ':!deploy' ':!clients'
//
//	git archive --format=tar.gz -9 -o test/compat/testdata/manual.tar.gz COMMIT -- README.md 'docs/*.md' examples \
//		deploy/compose/outrider.yaml clients/spring/src/test/java/dev/outrider/{readme,tenants} ':!docs/internals' ':!*_test.go'
package compat
