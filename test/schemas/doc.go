// Package schemas tests schema validation through the command line, with real
// databases and Kafka. make test-registry adds Apicurio and Confluent's Python client.
package schemas
