// Package restarts stops and reloads two instances of the program under load, with the database 2 ms away.
// The handlers keep their own ledger. No process is killed, so these invariants must hold:
//
//   - A handler that has returned within the shutdown wait is not called again for its task.
//   - A stop uses no attempt, and an interrupted task is due as soon as its handler has ended.
//   - A unique key never has two handlers at once.
//   - An interrupted task delays only its own group or key.
//   - A stop releases the tasks that wait for a slot or a rate.
//
// Even seeds use outrider run with one endpoint. Odd seeds use the channel of embedded mode, where each instance has its own.
// Two of five seeds also keep a backlog of a prefetched type, and of one with a rate and groups.
// No check measures time: handlers wait until the scenario releases them, and a retry would take an hour.
package restarts
