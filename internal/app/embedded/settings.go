// Package embedded runs Outrider as the child process of an application or a test. The parent describes
// what it has, such as its data source and handlers, and this package derives the configuration.
// README.md specifies the protocol.
//
// settings.go has the parent's messages, and output.go the child's. configure.go, options.go, schema.go, workers.go, listeners.go and kafka.go
// derive the configuration. wait.go waits for the database, child.go runs the daemon, signals.go wakes it, shutdown.go has the wait of its stop, and await.go serves a test.
// The launcher files let an operator run commands, and hints.go adapts messages to them.
package embedded

import (
	"bytes"
	"encoding/json"

	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/migrate"
)

// The values of Settings.Mode.
const (
	modeRun   = "run"
	modeWait  = "wait"  // wait for the database like modeRun, and exit
	modePrint = "print" // write the configuration, and exit
	modeTest  = "test"  // write events to the parent instead of their destinations, without delays and schedules
)

// Settings is the first message of the parent.
type Settings struct {
	Mode string `json:"mode"`
	// Client is "python" or "node", and empty for Spring and for test fixtures. Only those two have Options.
	Client  string  `json:"client"`
	Options Options `json:"options"`
	// Database is required, except that DSN can replace it with a native URL.
	Database Database `json:"database"`
	DSN      string   `json:"dsn"`
	// Application is the parent's own connection. If it is present, the child compares its connection with it.
	Application *Application `json:"application"`
	// Schema is the PostgreSQL schema or MySQL database of Outrider's tables.
	Schema string `json:"schema"`
	// CreateTables creates missing tables. JSONPayload applies to new ones on PostgreSQL.
	CreateTables bool `json:"create_tables"`
	JSONPayload  bool `json:"json_payload"`
	// BackgroundStart lets the parent continue while the child waits for an unreachable database, without a limit.
	BackgroundStart bool `json:"background_start"`
	// MigrationSets is the value of outrider.migrations.sets. The parent decides how far to upgrade these sets.
	MigrationSets []migrate.Set `json:"migration_sets"`

	Kafka     *Kafka     `json:"kafka"`
	Tasks     *Tasks     `json:"tasks"`
	Listeners []Listener `json:"listeners"`
	// RealDestinations keeps the sinks of the destinations in the mode test.
	RealDestinations bool `json:"real_destinations"`

	// Properties has keys that begin with destinations., worker. or retention., and those of signals.go and shutdown.go.
	Properties map[string]string `json:"properties"`
	// Console is the address of the console, or empty.
	Console string `json:"console"`
	// Launcher asks for a launcher. Only the mode run has one.
	Launcher *LauncherSettings `json:"launcher"`
	// MaxConns replaces max_conns of the sources. If it is absent, they keep their own.
	MaxConns *int `json:"max_conns"`
	// PoolSize is the size of the parent's own connection pool, or 0 if that is unknown; see Listener.HoldsConnection.
	PoolSize int `json:"pool_size"`
	// FileName and FileText are an optional configuration file.
	FileName string `json:"file_name"`
	FileText string `json:"file_text"`
	// Directory is where the child can create a private directory. Default: the temporary directory.
	Directory string `json:"directory"`
}

// Database is the application's JDBC connection.
type Database struct {
	dburl.JDBC
	TLS Certificates `json:"tls"`
}

// Kafka is the configuration of the application's producer.
type Kafka struct {
	Properties map[string]string `json:"properties"`
	TLS        Certificates      `json:"tls"`
	// Problem is why the parent cannot provide it. It is an error only if a destination needs it.
	Problem string `json:"problem"`
}

// Certificates has the content of Java's key stores as PEM. Any field can be empty.
type Certificates struct {
	CA   string `json:"ca"`
	Cert string `json:"cert"`
	Key  string `json:"key"`
}

// Tasks describes the application's task handlers.
type Tasks struct {
	// URL is the endpoint that a printed file names. Only the mode print uses it.
	URL string `json:"url"`
	// Handlers is empty if the parent does not know them. The worker then runs all types.
	Handlers []Handler `json:"handlers"`
}

// Handler is a task type, with its schedule if it has one.
type Handler struct {
	Type         string `json:"type"`
	Cron         string `json:"cron"`
	Zone         string `json:"zone"`
	EverySeconds int64  `json:"every_seconds"`
	// MaxAttempts overrides that of the worker.
	MaxAttempts *int `json:"max_attempts"`
	// FailureOf is set for a failure handler. It is the type whose failures the handler receives.
	FailureOf string `json:"failure_of"`
}

// Listener is a destination whose events the parent handles.
type Listener struct {
	Name string `json:"name"`
	// Types is empty if it receives every event.
	Types []string `json:"types"`
	// From is the destination's key from, or empty. The file and the properties override it.
	From string `json:"from"`
	// TypeFrom has an entry for each method or function that states where its own types begin.
	TypeFrom []TypeFrom `json:"type_from"`
	// HoldsConnection reports that its calls occupy a connection of the parent's pool.
	HoldsConnection bool `json:"holds_connection"`

	// configure sets these.
	inFile            bool
	statesConcurrency bool
	// inheritsFrom reports that the destination has no from, except one that it has taken from TypeFrom.
	inheritsFrom bool
}

// TypeFrom states where some of a listener's types begin.
type TypeFrom struct {
	// Types is empty for a method that receives all other types.
	Types []string `json:"types"`
	// From is "earliest" or "now".
	From string `json:"from"`
}

// request is a later message of the parent.
type request struct {
	// Database has a new login, or new certificates.
	Database *Database `json:"database"`
	// Written is a write through a data source that routes.
	Written *written `json:"written"`
	// Committed is "events" or "tasks", after the parent has committed some.
	Committed string `json:"committed"`
	// Stop begins a graceful stop. Replies continue to arrive.
	Stop bool `json:"stop"`
	// StopTasks stops the workers gracefully, while the relays continue.
	StopTasks bool `json:"stop_tasks"`
	// AwaitMillis is the timeout of a test's wait.
	AwaitMillis int64 `json:"await_ms"`
	// Begin makes later waits ignore the rows that remain or have failed after this one.
	Begin bool `json:"begin"`

	err error // why the message cannot be read
}

// decode refuses unknown fields, so that a binary of another version does not ignore a client's setting.
func decode(line []byte, to any) error {
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	return decoder.Decode(to)
}
