// Package advice checks what doctor and adopt advise for the mappings of the three main guides,
// on tables that relays, workers and the previous publishers have used. It also follows the advice for a host's backlog.
package advice
