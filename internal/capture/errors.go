package capture

// MySQL error numbers.
const (
	mysqlNoTrigger = 1360
	mysqlUntrusted = 1419
)
