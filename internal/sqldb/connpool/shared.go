package connpool

// Shared returns the value that the clients of a pool share under a key. The first caller provides it.
// It lets the components of a process share the result of an expensive query.
func Shared[T any](c *Client, key string, first *T) *T {
	value, _ := c.pool.shared.LoadOrStore(key, first)
	if shared, ok := value.(*T); ok {
		return shared
	}
	return first
}
