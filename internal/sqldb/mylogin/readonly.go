package mylogin

// NeedsReconnect implements rowstore.ConnectionErrors. A balancer can have a better node than one that is not ready.
func (Errors) NeedsReconnect(err error) bool {
	c := code(err)
	return c == codeReadOnly || c == codeReadOnlyToo || c == codeReadOnlyDB || c == codeNodeNotReady
}
