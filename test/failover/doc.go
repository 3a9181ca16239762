// Package failover changes the database server under running relays. Each test has a primary and a replica
// behind a proxy, runs the program as processes, and compares what a webhook receives with a ledger that the
// application writes in its transactions.
//
// Other tests freeze a process inside a transaction. They need only a database on a shared server; see site.
//
// OUTRIDER_FAILOVER_SCHEDULES sets the number of seeded schedules; without it, one runs for each engine.
// OUTRIDER_BIN names a program to test instead of the current source.
package failover
