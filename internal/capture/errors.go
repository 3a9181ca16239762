package capture

// MySQL error numbers.
const (
	mysqlNoGrant   = 1141
	mysqlNoTrigger = 1360
	mysqlUntrusted = 1419
)
