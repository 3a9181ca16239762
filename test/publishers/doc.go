// Package publishers verifies and replaces two real publishers with the outrider binary: Spring
// Modulith's Kafka externalizer, and a Spring Data JPA poller. The script run builds them.
package publishers
