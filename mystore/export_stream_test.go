package mystore

import "testing"

// StreamRowsRead returns how many rows the server examines for f. s must have been opened with
// MaxConns of 2, so that it has one session for queries and one for transactions.
func StreamRowsRead(t testing.TB, s *Stream, f func()) (n int64) {
	t.Helper()
	readers, writers := s.outbox.Pools()
	reads := RowsRead(t, &Store{pool: readers}, func() { n = RowsRead(t, &Store{pool: writers}, f) })
	return reads + n
}
