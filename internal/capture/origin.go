package capture

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Origin describes the cluster and the table to which the checkpoint of log capture belongs.
// It is stored as JSON in outbox_capture.mapping. The digest that earlier releases
// store there reads as the zero value.
type Origin struct {
	Cluster string                  `json:"cluster"`
	Table   int64                   `json:"table"` // the OID
	Mapped  []string                `json:"mapped"`
	Columns map[string]OriginColumn `json:"columns"`
}

// OriginColumn lets the decoder interpret rows that were written before the table changed.
type OriginColumn struct {
	Number int `json:"number"`
	// Former are the column's earlier names.
	Former []string `json:"former,omitempty"`
	// Since is the log position from which every row must have this mapped column, or 0.
	Since int64 `json:"since,omitempty"`
}

func parseOrigin(text string) (o Origin) {
	if json.Unmarshal([]byte(text), &o) != nil {
		return Origin{}
	}
	return o
}

func (o Origin) encode() string {
	text, _ := json.Marshal(o) // strings and numbers always encode
	return string(text)
}

// logSource is the present state of the cluster, the table and the publication.
type logSource struct {
	cluster  string
	position int64
	table    int64
	numbers  map[string]int // of the columns

	publication        string
	exists, hasInserts bool
	published          []string // nil: all columns

	unlogged string // a partition whose rows bypass the log
	foreign  bool   // that partition is a foreign table
}

// The function to_jsonb reads a column that PostgreSQL 14 lacks. Unlike pg_partition_tree, the recursion takes no locks.
const logSourceQuery = `
	with recursive captured as (
		select c.oid from pg_class c join pg_namespace n on n.oid = c.relnamespace where n.nspname = $2 and c.relname = $3
	), tree (id) as (
		select oid from captured union all select inhrelid from pg_inherits join tree on inhparent = id
	)
	select (select system_identifier::text from pg_control_system()),
		(case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_insert_lsn() end - '0/0')::bigint,
		coalesce((select oid::bigint from captured), 0),
		(select coalesce(json_object_agg(attname, attnum), '{}')::text from pg_attribute join captured on attrelid = oid where attnum > 0 and not attisdropped),
		p.pubname is not null, (p.pubinsert and t.pubname is not null) is true, coalesce(to_jsonb(t)->>'attnames', 'null'),
		coalesce(u.name, ''), u.relkind is not distinct from 'f'
	from (select) as one
	left join pg_publication p on p.pubname = $1
	left join pg_publication_tables t on t.pubname = $1 and t.schemaname = $2 and t.tablename = $3
	left join (select oid::regclass::text as name, relkind from pg_class join tree on oid = id
		where relispartition and (relkind = 'f' or relkind = 'r' and relpersistence = 'u') order by 1 limit 1) u on true`

func (db DB) readLogSource(ctx context.Context, publication, schema, table string) (logSource, error) {
	s := logSource{publication: publication}
	var numbers, published []byte
	err := db.inspecting(ctx, func(q sqldb.Conn) error {
		return q.QueryRowContext(ctx, logSourceQuery, publication, schema, table).
			Scan(&s.cluster, &s.position, &s.table, &numbers, &s.exists, &s.hasInserts, &published, &s.unlogged, &s.foreign)
	})
	if err != nil {
		return s, err
	}
	return s, errors.Join(json.Unmarshal(numbers, &s.numbers), json.Unmarshal(published, &s.published))
}

func (s logSource) publishes(column string) bool {
	return s.numbers[column] != 0 && (s.published == nil || slices.Contains(s.published, column))
}

// publicationProblem returns why the publication omits the inserts into the table or one of its columns, or "".
// A partitioned table counts only with publish_via_partition_root.
func (s logSource) publicationProblem(table string, columns []string) string {
	subject := "publication " + s.publication
	switch {
	case !s.exists:
		return subject + " does not exist"
	case !s.hasInserts:
		return subject + " does not publish the inserts into " + table
	}
	for _, name := range columns {
		if s.numbers[name] != 0 && !s.publishes(name) {
			return fmt.Sprintf("%s omits column %q of %s", subject, name, table)
		}
	}
	return ""
}

// partitionProblem returns why the rows of a partition bypass the log, or "", and the fix.
func (s logSource) partitionProblem() (problem, fix string) {
	switch {
	case s.unlogged == "":
		return "", ""
	case s.foreign:
		return "partition " + s.unlogged + " is a foreign table, so the log omits its rows", "detach that partition, or use capture: trigger"
	}
	return "partition " + s.unlogged + " is unlogged, so the log omits its rows", "as its owner, run: ALTER TABLE " + s.unlogged + " SET LOGGED;"
}

// PublicationProblem returns why the publication does not supply the mapped columns of new rows, or "".
func (p *Plan) PublicationProblem(ctx context.Context) (string, error) {
	source, err := p.DB.readLogSource(ctx, p.Publication, p.Schema, p.Table)
	if err != nil {
		return "", err
	}
	return source.publicationProblem(p.QuotedTable(), p.sentColumns()), nil
}

// updated returns the origin for the present table and mapping. A column keeps its history through a rename.
func (o Origin) updated(source logSource, mapped []string) Origin {
	next := Origin{Cluster: source.cluster, Table: source.table, Mapped: mapped, Columns: map[string]OriginColumn{}}
	isMapped := func(name string) bool { return slices.Contains(mapped, name) }
	for name, number := range source.numbers {
		c := o.history(name, number, source.table)
		switch {
		case !isMapped(name) && !slices.ContainsFunc(c.Former, isMapped):
			c.Since = 0
		case c.Since == 0 && source.publishes(name):
			c.Since = source.position
		}
		next.Columns[name] = c
	}
	for _, name := range mapped {
		if c, known := o.Columns[name]; known && source.numbers[name] == 0 { // it may be added again
			next.Columns[name] = OriginColumn{Since: c.Since}
		}
	}
	return next
}

func (o Origin) history(name string, number int, table int64) OriginColumn {
	for _, earlier := range slices.Sorted(maps.Keys(o.Columns)) {
		if c := o.Columns[earlier]; c.Number == number && o.Table == table {
			if earlier != name && !slices.Contains(c.Former, earlier) {
				c.Former = append([]string{earlier}, c.Former...)
			}
			return c
		}
	}
	return OriginColumn{Number: number, Since: o.Columns[name].Since}
}

// outboxCluster returns the cluster in which relays last used the outbox, or "".
// It substitutes for the origin of a checkpoint that an earlier release wrote.
func (db DB) outboxCluster(ctx context.Context) (cluster string, err error) {
	err = db.QueryRowContext(ctx, `select system_identifier from outbox_source`).Scan(&cluster)
	if errors.Is(err, sql.ErrNoRows) || sqldb.IsDenied(err) {
		return "", nil
	}
	return cluster, err
}

// SaveOrigin stores the origin that the verification found. It has no effect if s is out of date.
func (db DB) SaveOrigin(ctx context.Context, s *Status) error {
	text := s.Origin.encode()
	if text == s.mapping {
		return nil
	}
	_, err := db.ExecContext(ctx, `update outbox_capture set mapping = $1 where epoch = $2 and mapping = $3`, text, s.Epoch, s.mapping)
	return err
}
