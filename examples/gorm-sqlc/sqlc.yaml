version: "2"
sql:
  - engine: postgresql
    schema: sql/schema.sql
    queries: sql/queries.sql
    gen:
      go: {package: queries, out: queries, sql_package: pgx/v5}
