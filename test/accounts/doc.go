// Package accounts compares what Outrider reports about each event with the ledger of a receiver.
//
// A seed selects a kind of source and generates a history: enqueues, failures of the receiver,
// changes of the configuration and actions of an operator. After each step, the test waits until
// the relay has nothing left to do, and compares the list and the verdict on each changed event with
// the ledger. It compares them with one other command, route or page, because these are expensive;
// an exhaustive history reads all of them for all events. Finally, the test
// repairs the receiver and follows the printed remedies until status reports no problem.
//
// The relay and the commands run in the test's process. The short form runs five histories. The full
// form runs an exhaustive one for each source. OUTRIDER_HISTORIES sets their number, as make accounts
// does. A test's name starts with its seed, and a failure prints the steps and the ledger.
package accounts
