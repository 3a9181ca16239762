package mystore

// NeedsReconnect implements rowstore.ConnectionErrors.
func (serverErrors) NeedsReconnect(err error) bool {
	c := code(err)
	return c == codeReadOnly || c == codeReadOnlyToo || c == codeReadOnlyDB
}
