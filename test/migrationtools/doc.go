// Package migrationtools applies the files of outrider migrate sql with Flyway, Liquibase, Alembic,
// Django and Drizzle. The script run installs those tools and starts the tests.
package migrationtools
