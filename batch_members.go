package outrider

import (
	"context"
	"fmt"
	"slices"
)

// maxMemberLookup is the number of member keys in one query.
const maxMemberLookup = 500

// writeMembers inserts the members of one batch, which the transaction has created or locked.
//
// The INSERT drops a duplicate of either a member key or a unique key. The first kind is already in the
// batch. The second is work for which the batch would not wait, so a shortfall is checked.
func (o *Outbox) writeMembers(ctx context.Context, tx Execer, rows []row) (added int, err error) {
	seen := map[string]bool{}
	rows = slices.DeleteFunc(rows, func(r row) bool {
		repeated := seen[r.task.MemberKey]
		seen[r.task.MemberKey] = r.task.MemberKey != ""
		return repeated
	})
	if added, err = o.writeTasks(ctx, tx, rows); err != nil || added == len(rows) || !slices.ContainsFunc(rows, row.isUnique) {
		return added, err
	}
	for chunk := range slices.Chunk(rows, maxMemberLookup) {
		var present int64
		if err := scanRow(ctx, tx, []any{&present}, o.selectMembers("count(*)", chunk)); err != nil {
			return 0, o.explainBatch(err)
		}
		if present < int64(len(chunk)) { // a member without a key belongs to a new batch, where every shortfall is of this kind
			return 0, WithHint(fmt.Errorf("outrider: batch %q: %w", rows[0].batch, ErrUniqueTaken),
				"roll back; to avoid duplicates within a batch, use MemberKey instead of Unique")
		}
	}
	return added, nil
}

// withoutKnownMembers removes the members that the batch already has, on MySQL only. There, an INSERT of a
// duplicate would lock the end of the table until the transaction ends.
func (o *Outbox) withoutKnownMembers(ctx context.Context, tx Execer, rows []row) ([]row, error) {
	q, ok := tx.(querier)
	if !ok || o.config.Dialect != MySQL {
		return rows, nil
	}
	known := map[string]bool{}
	for chunk := range slices.Chunk(rows, maxMemberLookup) {
		if err := readKeys(ctx, q, o.selectMembers("CAST(member_key AS BINARY)", chunk), known); err != nil {
			return nil, o.explainBatch(err)
		}
	}
	return slices.DeleteFunc(rows, func(r row) bool { return known[r.task.MemberKey] }), nil
}

func readKeys(ctx context.Context, q querier, s *statement, keys map[string]bool) error {
	result, err := q.QueryContext(ctx, s.String(), s.args...)
	if err != nil {
		return err
	}
	defer result.Close()
	for result.Next() {
		var key string
		if err := result.Scan(&key); err != nil {
			return err
		}
		keys[key] = true
	}
	return result.Err()
}

// selectMembers returns a query for the stored members that have the keys of rows.
func (o *Outbox) selectMembers(columns string, rows []row) *statement {
	s := &statement{dialect: o.config.Dialect}
	s.WriteString("SELECT " + columns + " FROM " + o.table + " WHERE batch = ")
	s.param(rows[0].batch, "")
	separator := " AND member_key IN ("
	for _, r := range rows {
		s.WriteString(separator)
		s.param(r.task.MemberKey, "")
		separator = ", "
	}
	s.WriteString(")")
	return s
}
