// Package examples tests the Spring, Node.js and Python examples against the outrider binary,
// and benchmarks its HTTP workers. The script run starts the tests.
package examples
