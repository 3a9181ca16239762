// Package listeners measures the cost and the delay of an event that only one of many destinations selects:
//
//	go test ./bench/listeners -run NONE -bench . -benchtime 200x
//
// OUTRIDER_TEST_DELAY=2ms delays the responses to the relay. With -v, it lists the statements.
// The log of MySQL and MariaDB includes the writes of the server's other users.
package listeners
