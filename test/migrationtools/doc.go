// Package migrationtools applies the files of outrider migrate sql with Flyway, Liquibase, Alembic,
// Django, Drizzle, goose and golang-migrate. The script run installs those tools and starts the tests.
package migrationtools
