// Package config reads the configuration file: one strict YAML document.
//
// An unknown key, a wrong type, a missing or impossible value is an error that
// names the line and the key; all that is wrong is told at once. Each field's comment and
// tags are its reference: docs/CONFIG.md is generated from this file.
package config

import (
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/rowstore"
)

// Config is the whole file.
//
// The tags of a field: yaml is its key; default what it is when left out, in
// the file's own spelling; means says so in words where it is computed; min and
// max bound it; enum lists the values; special gives words that stand for a
// value; needed says that there is no default.
type Config struct {
	// Address of the HTTP endpoint with /healthz, /readyz and /metrics. It
	// has no authentication, so an address that is not loopback is refused
	// unless allow_remote is set. Port 0 takes a free one.
	Listen string `yaml:"listen" default:"127.0.0.1:9477" special:"off: no endpoint"`

	// Lets listen be an address that others can reach. What stands in front
	// of it has to keep strangers out.
	AllowRemote bool `yaml:"allow_remote" default:"false"`

	// What /metrics shows.
	Metrics Metrics `yaml:"metrics"`

	// What is written to standard error.
	Log Log `yaml:"log"`

	// Bounds of the relays, one of which runs per source.
	Relay Relay `yaml:"relay"`

	// Databases that hold an outbox. At least one.
	Sources []Source `yaml:"sources" needed:"true"`

	// Places where events go. At least one per source.
	Destinations []Destination `yaml:"destinations" needed:"true"`

	file    string
	secrets []Secret
	urls    *strings.Replacer // masks the credentials of configured URLs
	at      map[string]position
}

// Metrics are for Prometheus, on /metrics.
type Metrics struct {
	// Event types that are a value of the label event_type; all others are
	// "other", so that nobody's events can make series without end.
	EventTypes []string `yaml:"event_types" means:"none"`

	// How often the database is asked for what waits and failed, over
	// connections of their own and whatever the scrapes do.
	DatabaseEvery time.Duration `yaml:"database_every" default:"15s" special:"off: never" min:"1s" max:"1h"`
}

// Log is how the relay's messages are written.
type Log struct {
	// The least important messages that are written.
	Level string `yaml:"level" default:"info" enum:"debug|info|warn|error"`

	// One line of key=value pairs, or one JSON object, per message.
	Format string `yaml:"format" default:"text" enum:"text|json"`
}

// Relay bounds what a relay takes in hand.
type Relay struct {
	// Shows this relay to people, as in status. Two relays of one name are
	// still two.
	Name string `yaml:"name" means:"host name and process id"`

	// How long a lease lives without renewal, which is when it is taken over
	// if nobody can tell whether its owner is alive.
	LeaseTTL time.Duration `yaml:"lease_ttl" default:"15s" min:"1s" max:"10m"`

	// How long after the end of its owner's connection a lease is taken over.
	// At most lease_ttl.
	Grace time.Duration `yaml:"grace" default:"1s" min:"100ms" max:"10m"`

	// Events in one claim at most.
	MaxRecords int `yaml:"max_records" default:"5000" min:"1" max:"100000"`

	// Bytes of payloads, and of texts and headers beyond 1 KiB an event, in one
	// claim at most. One event is sent however large it is.
	MaxBytes Size `yaml:"max_bytes" default:"16MiB" min:"1KiB" max:"1GiB"`

	// Events of one key in a claim at most. The rest of a key's burst is read
	// beside it, so that it delays no other key.
	KeyShare int `yaml:"key_share" means:"a fifth of max_records" special:"unlimited: no bound" min:"1"`

	// Claims of new events in hand per lease: one being read, the others
	// being sent and settled.
	InFlightClaims int `yaml:"in_flight_claims" default:"3" min:"2" max:"100"`

	// Events in hand over all destinations of a source. At least max_records.
	// This is also what can be sent twice after a crash.
	MaxRecordsInFlight int `yaml:"max_records_in_flight" default:"50000" min:"1" max:"10000000"`

	// The same in hand, over all destinations of a source. At least max_bytes.
	MaxBytesInFlight Size `yaml:"max_bytes_in_flight" default:"64MiB" min:"1KiB" max:"64GiB"`

	// Events per lease that wait for another try, and keys that are held, from
	// which on it takes no new ones. A store may bear a few times as many keys.
	// Failed events that hold no key do not count, nor do scheduled ones.
	MaxExceptions int `yaml:"max_exceptions" default:"10000" special:"unlimited: no bound" min:"1"`

	// Processes that may die with an event alone in hand before it is FAILED
	// as worker_died.
	MaxStarts int `yaml:"max_starts" default:"3" min:"1" max:"1000"`

	// How long after SIGTERM what was begun may go on.
	SoftTimeout time.Duration `yaml:"soft_timeout" default:"20s" special:"none: not at all" min:"1ms" max:"1h"`

	// How long after that, calls may take to return and what is known may
	// take to be written.
	SettleTimeout time.Duration `yaml:"settle_timeout" default:"5s" min:"10ms" max:"10m"`

	// Shortest delay between two looks for new events, where the database
	// cannot tell of them.
	PollMin time.Duration `yaml:"poll_min" default:"2ms" min:"100us" max:"1h"`

	// Longest delay between two looks, on an idle outbox. At least poll_min.
	PollMax time.Duration `yaml:"poll_max" default:"100ms" min:"100us" max:"1h"`

	// Delay between two looks where the database does tell.
	SafetyPoll time.Duration `yaml:"safety_poll" default:"1s" min:"10ms" max:"1h"`

	// How often waiting events are looked at though none is known to fall
	// due: operators may have freed some.
	DuePoll time.Duration `yaml:"due_poll" default:"500ms" min:"10ms" max:"1h"`

	// How often the database's maintenance is run, such as making partitions.
	MaintainEvery time.Duration `yaml:"maintain_every" default:"30s" min:"100ms" max:"24h"`

	// How often a bounded sample of what was read is looked at for events that
	// were passed over. outrider_sweep_found_total counts them and must stay 0.
	SweepEvery time.Duration `yaml:"sweep_every" default:"1m" min:"1s" max:"24h"`
}

// Source is a database with an outbox. Exactly one of the blocks says which
// kind it is.
type Source struct {
	// Identifies the source in metrics and on the command line. Small
	// letters, digits, - and _.
	Name string `yaml:"name" needed:"true"`

	// A PostgreSQL database.
	Postgres *Postgres `yaml:"postgres"`

	// A MySQL or MariaDB database.
	MySQL *MySQL `yaml:"mysql"`

	// A SQLite file.
	SQLite *SQLite `yaml:"sqlite"`

	// A table of events that is there already, instead of the outbox's own: which of
	// its columns is what. docs/ADOPTING.md is the way there. It serves one destination.
	Table *rowstore.Table `yaml:"table"`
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

// Postgres is a PostgreSQL database, version 14 or newer.
type Postgres struct {
	// Where it is: postgres://user:password@host:5432/database, or key=value
	// pairs. It has to lead to PostgreSQL itself, not to a transaction
	// pooler. A secret: best given as {env: NAME} or {file: PATH}.
	DSN Secret `yaml:"dsn" needed:"true"`

	// Connections that carry claims and commits; there is one more for
	// renewals.
	MaxConns int `yaml:"max_conns" default:"6" min:"2" max:"1000"`

	// How often the database is asked for news while events are coming.
	BusyPoll time.Duration `yaml:"busy_poll" default:"2ms" min:"100us" max:"1m"`

	// How far that backs off when none come.
	IdlePoll time.Duration `yaml:"idle_poll" default:"25ms" min:"1ms" max:"10m"`

	// Listens for the trigger that migrations can install, and polls only as
	// a safety net while idle.
	Doorbell bool `yaml:"doorbell" default:"false"`

	// Ids in one partition of the events' table.
	PartitionSize int `yaml:"partition_size" default:"10000000" min:"100000"`
}

// MySQL is a database of MySQL 8.0 or MariaDB 10.6, or newer.
type MySQL struct {
	// The database's URL: mysql://user:password@host:3306/database, or mariadb://.
	// The parameters ssl-mode, ssl-ca, ssl-cert, ssl-key and ssl-server-name are an
	// alternative to the tls block. A secret: best given as {env: NAME} or {file: PATH}.
	DSN Secret `yaml:"dsn" needed:"true"`

	// Encrypts connections and verifies the server's certificate and name. An empty
	// block (tls: {}) trusts the system's certificate authorities.
	TLS *TLS `yaml:"tls" means:"set by the DSN; otherwise no encryption"`

	// Connections that carry claims and commits; there are two more for
	// renewals and for news.
	MaxConns int `yaml:"max_conns" default:"8" min:"2" max:"1000"`

	// How often the database is asked for news while events are coming.
	BusyPoll time.Duration `yaml:"busy_poll" default:"2ms" min:"100us" max:"1m"`

	// How far that backs off when none come.
	IdlePoll time.Duration `yaml:"idle_poll" default:"50ms" min:"1ms" max:"10m"`
}

// SQLite is a SQLite file on a local disk.
type SQLite struct {
	// The database file. Relative to the configuration file.
	Path Path `yaml:"path" needed:"true"`

	// How long a statement waits for another writer.
	BusyTimeout time.Duration `yaml:"busy_timeout" default:"10s" min:"1ms" max:"10m"`

	// Connections that read.
	MaxReaders int `yaml:"max_readers" default:"4" min:"1" max:"1000"`

	// How often the file is looked at for news while events are coming.
	BusyPoll time.Duration `yaml:"busy_poll" default:"2ms" min:"100us" max:"1m"`

	// How far that backs off when none come.
	IdlePoll time.Duration `yaml:"idle_poll" default:"25ms" min:"1ms" max:"10m"`
}

// Destination is one place where events go. Exactly one of kafka, rabbitmq, nats,
// redis, http and log says of which kind it is.
type Destination struct {
	// Identifies the destination in the database for good: under another name
	// it is another destination and starts anew. Small letters, digits, - and
	// _.
	Name string `yaml:"name" needed:"true"`

	// The source whose events it gets.
	Source string `yaml:"source" means:"the source, if there is only one"`

	// An Apache Kafka cluster.
	Kafka *Kafka `yaml:"kafka"`

	// A RabbitMQ server.
	RabbitMQ *RabbitMQ `yaml:"rabbitmq"`

	// A NATS server with JetStream.
	NATS *NATS `yaml:"nats"`

	// Streams of a Redis server.
	Redis *Redis `yaml:"redis"`

	// Endpoints that are called, as webhooks are.
	HTTP *HTTP `yaml:"http"`

	// Lines of JSON on standard output or in a file.
	Log *LogSink `yaml:"log"`

	// Picks the events that are for this destination; the others are not
	// sent. Terms like type:Order* or !header.tenant:acme, all of which
	// must hold.
	Match route.Match `yaml:"match" means:"every event"`

	// Makes the place of an event, such as "{aggregate_type|kebab}-events":
	// a topic, a subject, a stream, a URL, or for RabbitMQ an exchange, a slash
	// and the routing key (/QUEUE for a queue alone). Put it in quotes: YAML reads
	// { as the begin of a map. Needed but for log, unless routes is given.
	To *route.Template `yaml:"to"`

	// Instead of to: rules that are tried in order. An event that none of
	// them matches is FAILED as no_target.
	Routes []Route `yaml:"routes"`

	// Where a destination that is new to the database begins: with the oldest
	// event kept, or with the next one. No effect on one that is known, nor on a table
	// that says of its rows whether they were delivered. With now, earlier events are shown
	// as EXCLUDED.
	From string `yaml:"from" default:"now" enum:"earliest|now"`

	// What becomes of a key whose event is FAILED: block holds its later
	// events back until somebody has decided (outrider retry, outrider skip);
	// skip lets them go on without it.
	Order string `yaml:"order" default:"block" enum:"block|skip"`

	// Where a copy of each event that is FAILED goes, before it is: another topic, subject,
	// stream or URL, or exchange and routing key, at the same server. It has the event's id and,
	// in headers dead_letter_*, what was wrong.
	DeadLetter *route.Template `yaml:"dead_letter" means:"nowhere; the event is FAILED in the outbox in any case"`

	// How often and when a message is tried again.
	Retry Retry `yaml:"retry"`

	// The same for some events, such as those of one type. The first that matches
	// counts, and retry for all others.
	Retries []RetryRule `yaml:"retries"`

	// When the destination counts as down. Nothing is then sent to it but
	// single probes, and an outage costs no attempts.
	Breaker Breaker `yaml:"breaker"`

	// One more for some events, such as those of a type that go to a place of their own: while
	// that is down they wait, and no others, up to max_exceptions of them. The first that matches counts.
	Breakers []BreakerRule `yaml:"breakers"`

	// Bounds one call to the destination.
	PublishTimeout time.Duration `yaml:"publish_timeout" default:"30s" min:"10ms" max:"1h"`

	// How long a message may take before its batch is settled without it. Its
	// key waits, others do not.
	SlowAfter time.Duration `yaml:"slow_after" default:"1s" min:"1ms" max:"1h"`
}

// Route sends the events that match to one place.
type Route struct {
	// Picks events, as the destination's match does.
	Match route.Match `yaml:"match" means:"every event"`

	// Makes the place, as the destination's to does.
	To route.Template `yaml:"to" needed:"true"`
}

// Kafka is how an Apache Kafka cluster is reached.
type Kafka struct {
	// Addresses, host:port, from which the cluster is found.
	Brokers []string `yaml:"brokers" needed:"true"`

	// Names this client to the brokers.
	ClientID string `yaml:"client_id" default:"outrider"`

	// How batches are compressed.
	Compression string `yaml:"compression" default:"none" enum:"none|gzip|snappy|lz4|zstd"`

	// How long a batch waits for company.
	Linger time.Duration `yaml:"linger" default:"0s" max:"1m"`

	// How long a message may take from the client's hands to its
	// acknowledgement.
	DeliveryTimeout time.Duration `yaml:"delivery_timeout" default:"30s" min:"100ms" max:"1h"`

	// The largest record, with its key and headers, before compression.
	MaxMessageBytes Size `yaml:"max_message_bytes" means:"what the topic allows" min:"512" max:"1GiB"`

	// How old what is known of a topic may become before it is looked up
	// again.
	TopicRefresh time.Duration `yaml:"topic_refresh" default:"1m" min:"1s" max:"24h"`

	// How a key chooses its partition: java as the Java client and Debezium
	// do (murmur2), fnv as Sarama does, crc32 as librdkafka does by default.
	Partitioner string `yaml:"partitioner" default:"java" enum:"java|fnv|crc32"`

	// A record's timestamp, from which on the topic's retention counts: when it
	// was sent, or when its row was written. With created a topic deletes what
	// was acknowledged and is older than its retention, as after an outage, and
	// refuses what is an hour ahead of the broker. The header created_at is
	// there in any case.
	Timestamp string `yaml:"timestamp" default:"sent" enum:"sent|created"`

	// How an event becomes a record: headers is the payload with headers beside it;
	// cloudevents the same with the attributes of CloudEvents as headers;
	// cloudevents-json one JSON object.
	Format string `yaml:"format" default:"headers" enum:"headers|cloudevents|cloudevents-json"`

	// The attribute source of CloudEvents: a URI that says who sends.
	Source string `yaml:"event_source" default:"/outrider"`

	// Picks events that say that their key is over, such as type:CustomerDeleted: they are
	// sent without a value, for which a compacted topic forgets the key. Terms as in match.
	Tombstones *route.Match `yaml:"tombstones" means:"none"`

	// Other settings for some topics. The first that matches counts.
	PerTopic []KafkaTopics `yaml:"per_topic" means:"none"`

	// Encrypts connections. An empty block (tls: {}) trusts the host's
	// authorities.
	TLS *TLS `yaml:"tls" means:"no encryption"`

	// Logs in.
	SASL *SASL `yaml:"sasl" means:"no log-in"`
}

// TLS is how connections are encrypted.
type TLS struct {
	// The authorities to trust, in PEM.
	CAFile Path `yaml:"ca_file" means:"the host's"`

	// The client's certificate, in PEM. Together with key_file.
	CertFile Path `yaml:"cert_file" means:"none is shown"`

	// The client's key, in PEM.
	KeyFile Path `yaml:"key_file" means:"none"`

	// The name to find in the server's certificate.
	ServerName string `yaml:"server_name" means:"the one that was dialled"`

	// Takes any certificate from anybody. For tests.
	InsecureSkipVerify bool `yaml:"insecure_skip_verify" default:"false"`
}

// KafkaTopics are settings for some topics of a cluster.
type KafkaTopics struct {
	// Their name, in which * stands for any text and ? for one letter.
	Topics string `yaml:"topics" needed:"true"`

	// As above.
	Format string `yaml:"format" means:"that of kafka" enum:"headers|cloudevents|cloudevents-json"`

	// As above.
	Timestamp string `yaml:"timestamp" means:"that of kafka" enum:"sent|created"`

	// As above.
	Partitioner string `yaml:"partitioner" means:"that of kafka" enum:"java|fnv|crc32"`
}

// SASL is a log-in to Kafka.
type SASL struct {
	// How the password is shown to the broker.
	Mechanism string `yaml:"mechanism" needed:"true" enum:"PLAIN|SCRAM-SHA-256|SCRAM-SHA-512"`

	// Who logs in.
	User string `yaml:"user" needed:"true"`

	// A secret: best given as {env: NAME} or {file: PATH}.
	Password Secret `yaml:"password" needed:"true"`
}

// NATS is how a NATS server is reached. The stream that takes the subjects has
// to exist.
type NATS struct {
	// Addresses of the servers, nats://host:4222 or tls://host:4222.
	URLs []string `yaml:"urls" needed:"true"`

	// Names this client to the server.
	Name string `yaml:"client_name" default:"outrider"`

	// The stream that has to take the events, where another might listen to their subject one day.
	Stream string `yaml:"stream" means:"whichever listens"`

	// Who logs in, with password.
	User string `yaml:"user" means:"nobody"`

	// A secret: best given as {env: NAME} or {file: PATH}.
	Password Secret `yaml:"password" means:"none"`

	// Instead of user and password. A secret.
	Token Secret `yaml:"token" means:"none"`

	// Instead: a file with the seed of an nkey.
	NKeyFile Path `yaml:"nkey_file" means:"none"`

	// Instead: a file with a JWT and its seed.
	CredsFile Path `yaml:"creds_file" means:"none"`

	// Begins the subjects on which acknowledgements come, for a user that may
	// subscribe to no others.
	InboxPrefix string `yaml:"inbox_prefix" default:"_INBOX"`

	// Encrypts connections. An empty block (tls: {}) trusts the host's
	// authorities.
	TLS *TLS `yaml:"tls" means:"as the server asks for"`

	// How long a message may take from the client's hands to its
	// acknowledgement.
	AckTimeout time.Duration `yaml:"ack_timeout" default:"5s" min:"10ms" max:"1h"`

	// Messages of one call that are on their way at once, each of another
	// key.
	MaxInFlight int `yaml:"max_in_flight" default:"512" min:"1" max:"100000"`
}

// RabbitMQ is how a RabbitMQ server is reached. Exchanges, queues and their bindings
// have to exist.
type RabbitMQ struct {
	// Addresses of the nodes of one cluster, amqp://host:5672/vhost or amqps://.
	URLs []string `yaml:"urls" needed:"true"`

	// Names this client to the server.
	Name string `yaml:"client_name" default:"outrider"`

	// Who logs in, with password.
	User string `yaml:"user" means:"guest"`

	// A secret: best given as {env: NAME} or {file: PATH}.
	Password Secret `yaml:"password" means:"that of guest"`

	// How connections to amqps:// are encrypted.
	TLS *TLS `yaml:"tls" means:"with the host's authorities"`

	// How long a message may take from the client's hands to its confirm.
	ConfirmTimeout time.Duration `yaml:"confirm_timeout" default:"10s" min:"10ms" max:"1h"`

	// Messages of one call that are on their way at once, each of another key.
	MaxInFlight int `yaml:"max_in_flight" default:"1000" min:"1" max:"100000"`
}

// Redis is how a Redis server is reached, a cluster, or a master that sentinels know.
type Redis struct {
	// Addresses, host:port, of the server, of some nodes of a cluster, or of the
	// sentinels.
	Addresses []string `yaml:"addresses" needed:"true"`

	// The address is that of a cluster. Several are without saying so.
	Cluster bool `yaml:"cluster" default:"false"`

	// The name by which sentinels know the master.
	Master string `yaml:"master" means:"there are no sentinels"`

	// The number of the database. A cluster has 0 alone.
	Database int `yaml:"database" default:"0" min:"0" max:"1000000"`

	// Names this client to the server.
	Name string `yaml:"client_name" default:"outrider"`

	// Who logs in, with password.
	User string `yaml:"user" means:"the server's default user"`

	// A secret: best given as {env: NAME} or {file: PATH}.
	Password Secret `yaml:"password" means:"none"`

	// Who logs in to the sentinels, with sentinel_password.
	SentinelUser string `yaml:"sentinel_user" means:"their default user"`

	// A secret, as password.
	SentinelPassword Secret `yaml:"sentinel_password" means:"none"`

	// Encrypts connections. An empty block (tls: {}) trusts the host's
	// authorities.
	TLS *TLS `yaml:"tls" means:"no encryption"`

	// About how many entries a stream keeps: each message trims what is older,
	// read or not.
	MaxLen int `yaml:"max_len" default:"0" special:"0: streams are not trimmed" min:"0"`

	// How many replicas must have a message before it counts as delivered.
	Replicas int `yaml:"replicas" default:"0" min:"0" max:"100"`

	// How long an answer may take.
	Timeout time.Duration `yaml:"timeout" default:"5s" min:"10ms" max:"1h"`

	// Messages that go to the server together, each of another key.
	MaxInFlight int `yaml:"max_in_flight" default:"1000" min:"1" max:"100000"`
}

// LogSink writes events as lines of JSON.
type LogSink struct {
	// A file to append to. Relative to the configuration file.
	File Path `yaml:"file" means:"standard output"`
}

// OfTasks has the source mean the outbox's tasks, in the place of its events.
func (s *Source) OfTasks() { s.Table = &rowstore.OutboxTasks }
