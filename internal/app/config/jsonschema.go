package config

import _ "embed" // the schema

// JSONSchema describes the configuration file for editors. TestReferenceJSONSchema generates it.
//
//go:embed outrider.schema.json
var JSONSchema string
