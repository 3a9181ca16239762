// Package debezium compares Outrider with Debezium on Kafka Connect. Without
// OUTRIDER_TEST_DEBEZIUM, which scripts/test-debezium sets to the directory of the JAR files,
// the tests use the records that Debezium wrote to testdata with the flag -update.
package debezium
