package mylogin

// NeedsReconnect implements rowstore.ConnectionErrors.
func (Errors) NeedsReconnect(err error) bool {
	c := code(err)
	return c == codeReadOnly || c == codeReadOnlyToo || c == codeReadOnlyDB
}
