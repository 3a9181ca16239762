package migrationtools

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func (p *project) runPython(module string, args ...string) string {
	p.Helper()
	return p.run(filepath.Join(p.tools, "venv/bin/python"), append([]string{"-m", module}, args...)...)
}

// alembicEnv takes the filter's definition, the database's URL and more arguments of configure.
const alembicEnv = `import sqlalchemy as sa
from alembic import context

%s
metadata = sa.MetaData()
for table in "orders", "receipts":
    sa.Table(table, metadata, sa.Column("id", sa.Integer))

with sa.create_engine(%q).connect() as connection:
    context.configure(connection=connection, target_metadata=metadata, %s)
    with context.begin_transaction():
        context.run_migrations()
`

const alembicRevision = `from alembic import op

revision: str = %[1]q
down_revision = %[2]s

def upgrade():
    op.execute("create table %[1]s (id int)")
`

func (p *project) writeAlembicEnv(options string) {
	u := *p.url
	u.Scheme = map[string]string{"postgres": "postgresql+psycopg", "mysql": "mysql+pymysql"}[p.dialect]
	p.write("alembic/env.py", fmt.Sprintf(alembicEnv, p.guideSnippet("def include_name"), u.String(), options))
}

// autogenerate returns the revision that Alembic proposes.
func (p *project) autogenerate(options, id string) string {
	p.Helper()
	p.writeAlembicEnv(options)
	p.runPython("alembic", "revision", "--autogenerate", "--rev-id", id)
	return p.read(p.find("alembic/versions/" + id + "_*.py"))
}

func TestAlembic(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		p.runPython("alembic", "init", "alembic")
		p.writeAlembicEnv("")
		p.write("alembic/versions/orders.py", fmt.Sprintf(alembicRevision, "orders", "None"))
		p.migrateSQL("--format", "alembic", "--out", "alembic/versions", "--to", "1")
		p.runPython("alembic", "upgrade", "head")
		p.migrateSQL("--format", "alembic", "--out", "alembic/versions", "--set", "tasks,stream,ops")
		p.migrateSQL("--format", "alembic", "--out", "alembic/versions", "--set", "all")
		p.write("alembic/versions/receipts.py", fmt.Sprintf(alembicRevision, "receipts", `"outrider_inbox_0001"`))
		p.runPython("alembic", "upgrade", "head")
		p.enqueue()

		filter := "include_name=include_name"
		if p.schema != "" {
			filter = ""
		}
		if revision := p.autogenerate(filter, "protected"); strings.Contains(revision, "op.") {
			p.Fatalf("Alembic proposes changes:\n%s", revision)
		}
		p.runPython("alembic", "upgrade", "head")
		p.checkDelivery()
		if p.schema == "" && !strings.Contains(p.autogenerate("", "unprotected"), "op.drop_table('outbox_tasks')") {
			p.Error("Alembic keeps the tables even without the filter, so this test proves nothing")
		}
	}, postgresSchema, postgresShared, mysqlSchema, mysqlShared)
}

// djangoSettings takes the backend, name, user, password, host and port of the database.
const djangoSettings = `import pymysql

pymysql.install_as_MySQLdb()
INSTALLED_APPS = ["shop"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.%s", "NAME": %q, "USER": %q, "PASSWORD": %q, "HOST": %q, "PORT": %q}}
DATABASES["cache"] = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
`

func TestDjango(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		password, _ := p.url.User.Password()
		p.write("settings.py", fmt.Sprintf(djangoSettings, strings.Replace(p.dialect, "postgres", "postgresql", 1),
			p.url.Path[1:], p.url.User.Username(), password, p.url.Hostname(), p.url.Port()))
		django := func(args ...string) { p.runPython("django", append(args, "--settings", "settings")...) }
		models := "from django.db import models\n"
		addModel := func(name string) {
			models += fmt.Sprintf("class %s(models.Model):\n    class Meta:\n        db_table = %[1]q\n", name)
			p.write("shop/models.py", models)
			django("makemigrations", "shop")
			django("migrate")
		}
		p.write("shop/__init__.py", "")
		p.migrateSQL("--format", "django", "--out", "shop/migrations", "--to", "1")
		addModel("orders")
		p.migrateSQL("--format", "django", "--out", "shop/migrations", "--set", "all")
		addModel("receipts")
		django("migrate", "--database", "cache")
		p.enqueue()
		django("migrate", "shop", "zero")
		django("migrate")
		p.checkDelivery()
	}, postgresSchema, mariadbSchema)
}
