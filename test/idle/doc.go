// Package idle counts the statements and writes of outrider run while it has no work. A proxy counts
// the statements. On SQLite, only the transactions that write can be counted.
//
// The test allows a few seconds of silence. The benchmarks, which make bench-idle runs, allow minutes.
package idle
