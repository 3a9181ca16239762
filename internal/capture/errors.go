package capture

import (
	"errors"
	"fmt"
	"strings"
)

// MySQL error numbers.
const (
	mysqlLockTimeout = 1205
	mysqlNoTrigger   = 1360
	mysqlUntrusted   = 1419
)

// isMySQLError reads the number from the text, because the driver's error has no method for it.
func isMySQLError(err error, number int) bool {
	return err != nil && strings.Contains(err.Error(), fmt.Sprintf("Error %d ", number))
}

// SQLState returns the code of a PostgreSQL error, or "" for any other.
func SQLState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}
