package sqldb

import "database/sql"

// NullInt is sql.NullInt64 without reflection for the usual case.
type NullInt struct {
	Value int64
	Valid bool
}

// Scan implements sql.Scanner.
func (n *NullInt) Scan(src any) error {
	if n.Value, n.Valid = src.(int64); n.Valid || src == nil {
		return nil
	}
	var converted sql.NullInt64
	err := converted.Scan(src)
	n.Value, n.Valid = converted.Int64, converted.Valid
	return err
}
