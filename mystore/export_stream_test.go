package mystore

import "testing"

// StreamRowsRead is RowsRead for the stream layout.
func StreamRowsRead(t testing.TB, s *Stream, f func()) int64 {
	t.Helper()
	return RowsRead(t, &Store{pool: s.outbox.Pool()}, f)
}
