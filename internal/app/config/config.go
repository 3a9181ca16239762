// Package config reads the configuration file: one strict YAML document.
//
// An unknown key, a wrong type, a missing or impossible value is an error that
// names the line and the key; all that is wrong is told at once. Each field's comment and
// tags are its reference: docs/reference/configuration.md is generated from them.
package config

import (
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/rowstore"
)

// Config is the whole file.
//
// The tags of a field: yaml is its key; default what it is when left out, in
// the file's own spelling; means says so in words where it is computed; min and
// max bound it; enum lists the values; special gives words that stand for a
// value; needed says that there is no default; items:"host:port" marks a list of addresses.
type Config struct {
	// Address of the HTTP endpoint for /healthz, /readyz and /metrics. It has no authentication,
	// so a non-loopback address requires `allow_remote`. Port 0 selects a free port.
	Listen string `yaml:"listen" default:"127.0.0.1:9477" special:"off: no endpoint"`

	// Allows a non-loopback `listen` address. Restrict access with a firewall or proxy.
	AllowRemote bool `yaml:"allow_remote" default:"false"`

	// The admin API and the web console, on their own address.
	Admin *Admin `yaml:"admin"`

	// Prometheus metrics.
	Metrics Metrics `yaml:"metrics"`

	// OpenTelemetry spans.
	Tracing *Tracing `yaml:"tracing" means:"no spans"`

	// Logging to standard error.
	Log Log `yaml:"log"`

	// Limits and timing for each relay.
	Relay Relay `yaml:"relay"`

	// Databases to read events from. At least one is required.
	Sources []Source `yaml:"sources" needed:"true"`

	// Systems to deliver events to. Each source needs a destination, a worker, `retention.tasks` or `retention.inbox`.
	Destinations []Destination `yaml:"destinations"`

	// Workers that run tasks by calling the application over HTTP.
	Workers []Worker `yaml:"workers"`

	// Drivers are the optional drivers of the program; see driverkit.Link. This package does not use them.
	Drivers any

	file      string
	inProgram bool // Program.Parse returned it
	partial   bool // ProgramFile.ForReports returned it
	noLines   bool // the Program has no file
	secrets   []Secret
	urls      *strings.Replacer // masks the credentials of configured URLs
	webhooks  *strings.Replacer // masks the paths and queries of webhooks; it is set with urls
	at        map[string]position
}

// Metrics configures the Prometheus metrics at /metrics.
type Metrics struct {
	// Event types that get their own value of the `event_type` label. All other types are reported
	// as `other`, which limits the number of time series.
	EventTypes []string `yaml:"event_types" means:"none"`

	// Interval between queries for database metrics, such as pending and failed events. The
	// queries borrow from the source's pool, and are independent of scrapes. Unless it is set, it grows
	// to a minute on an idle source whose `idle_poll` is `1s` or more.
	DatabaseEvery time.Duration `yaml:"database_every" default:"15s" special:"off: no database metrics" min:"1s" max:"1h"`

	// Interval between the samples that each relay stores for the console's charts. Nothing is
	// stored without the ops tables.
	SampleEvery time.Duration `yaml:"sample_every" default:"15s" special:"off: no samples" min:"1s" max:"5m"`
}

// Log configures the relay's log output.
type Log struct {
	// Minimum severity of logged messages.
	Level string `yaml:"level" default:"info" enum:"debug|info|warn|error"`

	// Format of each log line: key=value pairs or a JSON object.
	Format string `yaml:"format" default:"text" enum:"text|json"`
}

// Relay applies to each source separately. A lease gives one relay the right to deliver
// a share of a destination's events. A claim is a batch of events read under a lease.
type Relay struct {
	// Name shown for this relay, for example by `outrider status`. It need not be unique.
	Name string `yaml:"name" means:"host name and process ID"`

	// Time after which a lease that is not renewed expires, so that another relay can take it
	// over.
	LeaseTTL time.Duration `yaml:"lease_ttl" default:"15s" min:"1s" max:"10m"`

	// Delay before a lease is taken over after its owner's database connection closes. A relay
	// that has not renewed for 60% of this time (behind a transaction pooler: of `lease_ttl`) starts
	// no new requests. Must not exceed `lease_ttl`.
	Grace time.Duration `yaml:"grace" default:"1s" min:"100ms" max:"10m"`

	// Maximum number of events per claim.
	MaxRecords int `yaml:"max_records" default:"5000" min:"1" max:"100000"`

	// Maximum size of a claim. Payloads count in full; other fields and headers count above 1 KiB
	// per event. A single larger event is still sent.
	MaxBytes Size `yaml:"max_bytes" default:"16MiB" min:"1KiB" max:"1GiB"`

	// Maximum number of events of one key per claim. The key's remaining events are read
	// separately, so a burst does not delay other keys.
	KeyShare int `yaml:"key_share" means:"20% of max_records" special:"unlimited: no limit" min:"1"`

	// Maximum number of concurrent claims of new events per lease, including the one being read.
	InFlightClaims int `yaml:"in_flight_claims" default:"3" min:"2" max:"100"`

	// Maximum number of claimed events across all destinations of a source. This also limits
	// duplicates after a crash. Must be at least `max_records`.
	MaxRecordsInFlight int `yaml:"max_records_in_flight" default:"50000" min:"1" max:"10000000"`

	// Maximum size of claimed events across all destinations of a source. Must be at least
	// `max_bytes`.
	MaxBytesInFlight Size `yaml:"max_bytes_in_flight" default:"64MiB" min:"1KiB" max:"64GiB"`

	// Number of retrying events, isolated rows and blocked keys per lease at which the relay stops
	// claiming new events. Some stores allow several times as many keys. Scheduled events and
	// other FAILED events that block no key do not count.
	MaxExceptions int `yaml:"max_exceptions" default:"10000" special:"unlimited: no limit" min:"1"`

	// Number of relay crashes, with an event being sent in isolation, after which that event is
	// marked FAILED with class `worker_died`.
	MaxStarts int `yaml:"max_starts" default:"3" min:"1" max:"1000"`

	// Time allowed after SIGTERM for deliveries in progress to finish.
	SoftTimeout time.Duration `yaml:"soft_timeout" default:"20s" special:"none: cancel immediately" min:"1ms" max:"1h"`

	// Time allowed after `soft_timeout` for canceled calls to return and results to be saved.
	SettleTimeout time.Duration `yaml:"settle_timeout" default:"5s" min:"10ms" max:"10m"`

	// Minimum polling interval when the store does not signal new events. See also the source's
	// `busy_poll`.
	PollMin time.Duration `yaml:"poll_min" default:"2ms" min:"100us" max:"1h"`

	// Maximum polling interval when the store does not signal new events. Must be at least
	// `poll_min`.
	PollMax time.Duration `yaml:"poll_max" default:"100ms" min:"100us" max:"1h"`

	// Fallback polling interval when the store signals new events.
	// Unless it is set, it grows on an idle source whose `idle_poll` is `1s` or more, or that has a large backlog behind a blocked key.
	SafetyPoll time.Duration `yaml:"safety_poll" default:"1s" min:"10ms" max:"1h"`

	// Interval between checks for events that were released externally, for example by
	// `outrider retry`.
	// Unless it is set, it grows like `safety_poll`.
	DuePoll time.Duration `yaml:"due_poll" default:"500ms" min:"10ms" max:"1h"`

	// Interval between maintenance runs, which for example create partitions and recheck isolated
	// rows.
	MaintainEvery time.Duration `yaml:"maintain_every" default:"30s" min:"100ms" max:"24h"`

	// Interval between consistency checks, which search a sample of events for any that the relay
	// missed. The metric `outrider_sweep_found_total` counts them and should always be 0.
	SweepEvery time.Duration `yaml:"sweep_every" default:"1m" min:"1s" max:"24h"`
}

// Source defines a database that contains an outbox. Set exactly one of `postgres`, `mysql` and
// `sqlite`.
type Source struct {
	// Name of the source in metrics and commands. Up to 63 lowercase letters, digits, `-` and `_`.
	Name string `yaml:"name" needed:"true"`

	// A PostgreSQL database.
	Postgres *Postgres `yaml:"postgres"`

	// A MySQL or MariaDB database.
	MySQL *MySQL `yaml:"mysql"`

	// A SQLite file.
	SQLite *SQLite `yaml:"sqlite"`

	// Maps an existing table to read instead of the native outbox. `outrider adopt` generates this
	// block. Further destinations receive copies of its rows, which requires PostgreSQL or MySQL.
	Table *rowstore.Table `yaml:"table"`

	// Copies the rows inserted into `table` to the native outbox, instead of polling the table.
	// `log` uses PostgreSQL's logical replication. `trigger` also works on MySQL and MariaDB.
	Capture string `yaml:"capture" means:"the table is polled" enum:"log|trigger"`

	// Starting point, replication slot and logical messages of `capture`.
	CaptureOptions *CaptureOptions `yaml:"capture_options"`

	// Captured is the mapping of a source with Capture. Its Table is nil, because the relay reads the native outbox.
	Captured *rowstore.Table

	// Schemas of the events, for `validate`, `wire_format` and previews.
	Schemas *Schemas `yaml:"schemas" means:"none"`

	// Writes an event at intervals, to test the whole delivery path.
	Heartbeat *Heartbeat `yaml:"heartbeat" means:"no heartbeat events"`

	// Deletes finished events after a period, and optionally archives them first.
	Retention *Retention `yaml:"retention" means:"nothing is deleted"`

	// Approval policy and defaults of bulk operations such as `redrive`.
	Operations *Operations `yaml:"operations" means:"the policy saved in the database, or the defaults"`

	// Copies is set for a source that SplitDestinations has derived.
	Copies *Copies

	// Pool is set if the components of a process share the source's connections; see drivers.SharePools.
	Pool *connpool.Pool

	// Drivers is Config.Drivers.
	Drivers any

	missingDestination              string // is registered for the adopted table, but not configured
	tasksOnly, inboxOnly, secondary bool
	severalDestinations             bool
}

// Dialect is the kind of the source's database.
func (s *Source) Dialect() outrider.Dialect {
	switch {
	case s.MySQL != nil:
		return outrider.MySQL
	case s.SQLite != nil:
		return outrider.SQLite
	default:
		return outrider.Postgres
	}
}

// Postgres configures the connection to PostgreSQL 14 or later.
type Postgres struct {
	// Connection string: `postgres://user:password@host:5432/database` or key=value pairs. It can
	// point to a pooler, such as PgBouncer. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	DSN Secret `yaml:"dsn" needed:"true"`

	// Logs in to Amazon RDS or Aurora with IAM tokens. The DSN must have one host, no password, and an
	// `sslmode` that requires TLS.
	AWS *AWSLogin `yaml:"aws" means:"no IAM authentication"`

	// Makes relays keep no session state, as behind a transaction pooler. Without it, they test at
	// startup whether connections share server processes.
	TransactionMode bool `yaml:"transaction_mode" default:"false"`

	// Schema of Outrider's tables, case-sensitive and without quotes. `outrider migrate up` creates it.
	// An unqualified `table.name` still refers to the connection's search_path.
	Schema string `yaml:"schema" means:"the connection's search_path"`

	// Maximum number of connections of one process for this source. There is one more for renewals, and
	// one for each relay's lock and the doorbell. Log capture has two of its own.
	MaxConns int `yaml:"max_conns" default:"6" min:"2" max:"1000"`

	// Minimum polling interval. The interval grows as events become less frequent.
	BusyPoll time.Duration `yaml:"busy_poll" default:"2ms" min:"100us" max:"1m"`

	// Maximum polling interval, which limits the delay of the first event after an idle period.
	// From `1s`, the source's other polls also slow down while it has no work, to at most 10 seconds.
	IdlePoll time.Duration `yaml:"idle_poll" default:"25ms" min:"1ms" max:"10m"`

	// Uses LISTEN/NOTIFY to wake an idle relay, with polling as a fallback. Requires the trigger
	// from `outrider migrate doorbell on`.
	Doorbell bool `yaml:"doorbell" default:"false"`

	// Number of IDs per partition of the events table.
	PartitionSize int `yaml:"partition_size" default:"10000000" min:"100000"`
}

// MySQL configures the connection to MySQL 8.0 or later, or MariaDB 10.6 or later.
type MySQL struct {
	// Database URL: `mysql://user:password@host:3306/database`, or the same with `mariadb://`. The
	// parameters `ssl-mode`, `ssl-ca`, `ssl-cert`, `ssl-key` and `ssl-server-name` are an
	// alternative to `tls`. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	DSN Secret `yaml:"dsn" needed:"true"`

	// Enables TLS and verifies the server's certificate and host name. `tls: {}` uses the system's
	// CA certificates.
	TLS *TLS `yaml:"tls" means:"set by the DSN; otherwise TLS without verification, if the server offers it"`

	// Logs in to Amazon RDS or Aurora with IAM tokens. It requires TLS, and a DSN without a password.
	AWS *AWSLogin `yaml:"aws" means:"no IAM authentication"`

	// Maximum number of connections of one process for this source. There is one more for renewals, and
	// one for each relay's lock and the sequencer of the stream layout.
	MaxConns int `yaml:"max_conns" default:"8" min:"2" max:"1000"`

	// Minimum polling interval. The interval grows as events become less frequent.
	BusyPoll time.Duration `yaml:"busy_poll" default:"2ms" min:"100us" max:"1m"`

	// Maximum polling interval, which limits the delay of the first event after an idle period.
	// From `1s`, the source's other polls also slow down while it has no work, to at most 10 seconds.
	IdlePoll time.Duration `yaml:"idle_poll" default:"50ms" min:"1ms" max:"10m"`

	// Layout of the native outbox. `stream` keeps a position for each destination instead of
	// updating rows, and requires the PROCESS privilege; `outrider migrate up` installs it. `auto`
	// means `stream` with several destinations, and otherwise the layout that the outbox has.
	Layout string `yaml:"layout" default:"auto" enum:"auto|stream"`

	database string // replaces that of the DSN
}

// SQLite configures a database file, which must be on a local disk.
type SQLite struct {
	// Path of the database file.
	Path Path `yaml:"path" needed:"true"`

	// Maximum time that a statement waits for another writer's lock.
	BusyTimeout time.Duration `yaml:"busy_timeout" default:"10s" min:"1ms" max:"10m"`

	// Maximum number of read connections.
	MaxReaders int `yaml:"max_readers" default:"4" min:"1" max:"1000"`

	// Minimum polling interval. The interval grows as events become less frequent.
	BusyPoll time.Duration `yaml:"busy_poll" default:"2ms" min:"100us" max:"1m"`

	// Maximum polling interval, which limits the delay of the first event after an idle period.
	// From `1s`, the source's other polls also slow down while it has no work, to at most 10 seconds.
	IdlePoll time.Duration `yaml:"idle_poll" default:"25ms" min:"1ms" max:"10m"`
}

// Destination defines a system that receives events. Set exactly one of `kafka`, `rabbitmq`,
// `nats`, `redis`, `sqs`, `sns`, `pubsub`, `http` and `log`.
type Destination struct {
	// Name under which delivery progress is stored. Renaming creates a new destination, which
	// starts at `from`. Up to 63 lowercase letters, digits, `-` and `_`.
	Name string `yaml:"name" needed:"true"`

	// Name of the source to read. Required if there are several.
	Source string `yaml:"source" means:"the only source"`

	// Delivers to Apache Kafka.
	Kafka *Kafka `yaml:"kafka"`

	// Delivers to RabbitMQ.
	RabbitMQ *RabbitMQ `yaml:"rabbitmq"`

	// Delivers to NATS JetStream.
	NATS *NATS `yaml:"nats"`

	// Delivers to Redis Streams.
	Redis *Redis `yaml:"redis"`

	// Delivers to Amazon SQS.
	SQS *SQS `yaml:"sqs"`

	// Delivers to Amazon SNS.
	SNS *SNS `yaml:"sns"`

	// Delivers to Google Cloud Pub/Sub.
	PubSub *PubSub `yaml:"pubsub"`

	// Delivers by HTTP POST (webhooks).
	HTTP *HTTP `yaml:"http"`

	// Writes JSON lines to standard output or a file.
	Log *LogSink `yaml:"log"`

	// Delivers to a listener of the application, in embedded mode.
	Listener *Listener `yaml:"listener"`

	// Go is the sink that a Go program supplies.
	Go *GoSink

	// Declared is set if the destination is code of the application: a listener, or a Go function.
	Declared *DeclaredTypes

	// Filter of terms that must all match, such as `type:Order* !header.tenant:acme`. Other events
	// are not sent to this destination.
	Match route.Match `yaml:"match" means:"every event"`

	// Template for the target: a topic, subject, stream or URL, such as
	// `"{aggregate_type}-events"`. For RabbitMQ, use `EXCHANGE/ROUTING_KEY` or `/QUEUE`. Quote a
	// value that contains braces. Every destination except `log` and `listener` requires either `to` or `routes`.
	To *route.Template `yaml:"to"`

	// Routing rules, as an alternative to `to`. The first matching rule applies. An event that
	// matches none is marked FAILED with class `no_target`.
	Routes []Route `yaml:"routes"`

	// Starting point of a new destination. `earliest` sends all stored events. `now` does not send
	// events written before the first start, and shows them as EXCLUDED. It has no effect after
	// the first start, or on the destination that records delivery in the table's rows (MySQL's row layout, and
	// adopted tables). Required for a destination that is added to an outbox with stored events, and for an adopted
	// table with `delivered: note`, whose rows do not show whether they were sent.
	From string `yaml:"from" means:"earliest for the first destinations of an outbox" enum:"earliest|now"`

	// What happens to later events of a key when an event becomes FAILED. With `block`, they wait
	// for `outrider retry` or `outrider skip`. With `skip`, they are delivered. Changing this
	// setting does not release keys that are already blocked.
	Order string `yaml:"order" default:"block" enum:"block|skip"`

	// Target that receives a copy of an event before it is marked FAILED. It uses this
	// destination's connection settings and the syntax of `to`. The copy has the same ID, and
	// `dead_letter_*` headers that describe the error. The original stays in the outbox.
	DeadLetter *route.Template `yaml:"dead_letter" means:"none"`

	// Checks events against the source's `schemas`. `warn` logs problems. With `enforce`, an invalid
	// event becomes FAILED, and an event whose schema is unavailable waits.
	Validate string `yaml:"validate" means:"off, or enforce with wire_format" enum:"off|warn|enforce"`

	// Encodes Kafka values for consumers that use the schema registry.
	WireFormat *WireFormat `yaml:"wire_format" means:"payloads are sent unchanged"`

	// Longest time that an event should wait for delivery.
	SLA *SLA `yaml:"sla" means:"5m for all event types"`

	// Retry policy for failed deliveries.
	Retry Retry `yaml:"retry"`

	// Retry policies for specific events. The first matching rule applies; other events use
	// `retry`.
	Retries []RetryRule `yaml:"retries"`

	// Circuit breaker that pauses delivery while the destination is down.
	Breaker Breaker `yaml:"breaker"`

	// Additional circuit breakers for specific events, such as those of one target. An open
	// breaker pauses only its own events, until `relay.max_exceptions` is reached. The first
	// matching rule applies.
	Breakers []BreakerRule `yaml:"breakers"`

	// Timeout for sending one batch.
	PublishTimeout time.Duration `yaml:"publish_timeout" default:"30s" min:"10ms" max:"1h"`

	// Time after which the results of a batch are saved without waiting for a slow message. Only
	// that message's key continues to wait.
	SlowAfter time.Duration `yaml:"slow_after" default:"1s" min:"1ms" max:"1h"`

	// Drivers is Config.Drivers.
	Drivers any
}

// Route sends matching events to one target.
type Route struct {
	// Event filter, with the syntax of the destination's `match`.
	Match route.Match `yaml:"match" means:"every event"`

	// Target template, with the syntax of the destination's `to`.
	To route.Template `yaml:"to" needed:"true"`
}

// TLS configures an outgoing connection. Every `tls` key except `admin.tls` has this form.
type TLS struct {
	// PEM file with the trusted CA certificates.
	CAFile Path `yaml:"ca_file" means:"system CAs"`

	// PEM file with the client certificate for mutual TLS. Requires `key_file`.
	CertFile Path `yaml:"cert_file" means:"none"`

	// PEM file with the client's private key. Requires `cert_file`.
	KeyFile Path `yaml:"key_file" means:"none"`

	// Host name to verify in the server's certificate.
	ServerName string `yaml:"server_name" means:"the host in the address"`

	// Disables verification of the server's certificate. Use it only for testing.
	InsecureSkipVerify bool `yaml:"insecure_skip_verify" default:"false"`
}
