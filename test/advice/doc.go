// Package advice checks what doctor and adopt advise for the mappings of the three main guides,
// on tables that relays, workers and the previous publishers have used.
package advice
