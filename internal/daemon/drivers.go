package daemon

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
	_ "modernc.org/sqlite" // database/sql's "sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/pglogin"
	"github.com/outrider-dev/outrider/internal/redact"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/logsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/natssink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rabbitsink"
	"github.com/outrider-dev/outrider/redissink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// This file is the list of drivers. Nothing registers itself.

// OpenStore opens a source's outbox for a relay, after a look at its schema.
func OpenStore(ctx context.Context, s config.Source, log *slog.Logger) (store.Store, error) {
	return openStore(ctx, s, log, false)
}

// OpenInspector opens it for people, who may come through a transaction pooler.
func OpenInspector(ctx context.Context, s config.Source, log *slog.Logger) (store.Store, error) {
	return openStore(ctx, s, log, true)
}

func openStore(ctx context.Context, s config.Source, log *slog.Logger, inspect bool) (store.Store, error) {
	want := ToLook
	if !inspect {
		want = toRelay
	}
	if s.Postgres != nil && s.Postgres.Doorbell && !inspect {
		want = all(want, rights("update", bellSequence))
	}
	if err := checkSchema(ctx, s, want); err != nil {
		return nil, explain(err)
	}
	var st store.Store
	var err error
	switch {
	case s.Table != nil:
		st, err = openTable(ctx, s, log, inspect)
	case s.Postgres != nil:
		st, err = openPostgres(ctx, *s.Postgres, log, inspect)
	case s.MySQL != nil:
		st, err = openMySQL(ctx, *s.MySQL, log)
	case s.SQLite != nil:
		st, err = openSQLite(ctx, *s.SQLite, log)
	default:
		err = fmt.Errorf("source %s has no database type", s.Name)
	}
	if err != nil {
		return nil, explain(err)
	}
	return st, nil
}

// openTable opens a table of events that was there before.
func openTable(ctx context.Context, s config.Source, log *slog.Logger, inspect bool) (store.Store, error) {
	switch {
	case s.Postgres != nil:
		c := s.Postgres
		st, err := pgstore.OpenTable(ctx, pgstore.Config{DSN: c.DSN.Reveal(), DSNSource: c.DSN.Source(), Inspect: inspect, MaxConns: c.MaxConns, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log}, *s.Table)
		if err != nil {
			return nil, err // not st, whose nil would be none
		}
		return st, nil
	case s.MySQL != nil:
		c := s.MySQL
		st, err := mystore.OpenTable(ctx, mystore.Config{DSN: c.EffectiveDSN(), DSNSource: c.DSNSource(), MaxConns: c.MaxConns, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log}, *s.Table)
		if err != nil {
			return nil, err // as above
		}
		return st, nil
	}
	c := s.SQLite
	st, err := sqlitestore.OpenTable(ctx, sqlitestore.Config{Path: string(c.Path), MaxReaders: c.MaxReaders, BusyTimeout: c.BusyTimeout,
		BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log}, *s.Table)
	if err != nil {
		return nil, err // as above
	}
	return st, nil
}

// TableSet is the set of the outbox's own tables that a source needs.
func TableSet(s config.Source) migrate.Set {
	if s.Table != nil {
		return migrate.Set(s.Table.Set())
	}
	return migrate.Stream
}

func openPostgres(ctx context.Context, c config.Postgres, log *slog.Logger, inspect bool) (store.Store, error) {
	st, err := pgstore.Open(ctx, pgstore.Config{
		DSN: c.DSN.Reveal(), DSNSource: c.DSN.Source(), Inspect: inspect, MaxConns: c.MaxConns, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll,
		Doorbell: c.Doorbell, PartitionSize: int64(c.PartitionSize), Logger: log,
	})
	if err != nil {
		return nil, err // not st, whose nil would be none
	}
	return st, nil
}

func openMySQL(ctx context.Context, c config.MySQL, log *slog.Logger) (store.Store, error) {
	st, err := mystore.Open(ctx, mystore.Config{
		DSN: c.EffectiveDSN(), DSNSource: c.DSNSource(), MaxConns: c.MaxConns, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log,
	})
	if err != nil {
		return nil, err // not st, whose nil would be none
	}
	return st, nil
}

func openSQLite(ctx context.Context, c config.SQLite, log *slog.Logger) (store.Store, error) {
	st, err := sqlitestore.OpenStream(ctx, sqlitestore.Config{
		Path: string(c.Path), MaxReaders: c.MaxReaders, BusyTimeout: c.BusyTimeout,
		BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log,
	})
	if err != nil {
		return nil, err // not st, whose nil would be none
	}
	return st, nil
}

func checkSchema(ctx context.Context, s config.Source, want Rights) error {
	db, dialect, err := LookDB(s)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	if s.SQLite != nil {
		// Opening would make an empty file.
		if _, err := os.Stat(string(s.SQLite.Path)); err != nil {
			return outrider.WithHint(err, "check the path, or create the database with: outrider migrate up --db sqlite:"+string(s.SQLite.Path))
		}
	}
	if s.Postgres != nil && s.Table == nil {
		if err := checkRights(ctx, db, want); err != nil {
			return err
		}
	}
	return migrate.Check(ctx, db, migrate.Options{Dialect: dialect, Set: TableSet(s)})
}

// OpenDB opens a source's database for migrations and plain statements. A SQLite
// file that is not there is made.
func OpenDB(s config.Source) (*sql.DB, outrider.Dialect, error) {
	return openDB(s, "mode=rwc&_pragma=journal_mode(wal)")
}

// LookDB is OpenDB for what need not be an outbox: nothing of a SQLite file is
// changed, and none is made.
func LookDB(s config.Source) (*sql.DB, outrider.Dialect, error) { return openDB(s, "mode=rw") }

func openDB(s config.Source, sqlite string) (*sql.DB, outrider.Dialect, error) {
	switch {
	case s.SQLite != nil:
		db, err := sql.Open("sqlite", sqliteDSN(*s.SQLite)+"&"+sqlite)
		if err != nil {
			return nil, 0, err
		}
		return db, outrider.SQLite, nil
	case s.MySQL != nil:
		db, err := mystore.OpenRotatingDB(s.MySQL.EffectiveDSN(), s.MySQL.DSNSource())
		if err != nil {
			return nil, 0, explain(err)
		}
		return db, outrider.MySQL, nil
	}
	if pglogin.HasUnescapedPassword(s.Postgres.DSN.Reveal()) {
		return nil, 0, pgstore.ErrDSN
	}
	c, err := pgx.ParseConfig(s.Postgres.DSN.Reveal())
	if err != nil {
		return nil, 0, explain(err)
	}
	pglogin.SetDefaults(c)
	// No statement is prepared, so that a transaction pooler may stand between.
	c.DefaultQueryExecMode = pgx.QueryExecModeExec
	return pglogin.New(s.Postgres.DSN.Reveal(), s.Postgres.DSN.Source()).OpenDB(*c), outrider.Postgres, nil
}

// CheckDSN reads a source's DSN as the driver does, and connects to nothing.
func CheckDSN(s config.Source) error {
	db, _, err := LookDB(s)
	if err != nil {
		return err
	}
	return db.Close()
}

// sqliteDSN is how an application opens the file, as the documentation asks.
func sqliteDSN(c config.SQLite) string {
	q := url.Values{}
	q.Set("_txlock", "immediate")
	for _, p := range []string{"synchronous(full)", fmt.Sprintf("busy_timeout(%d)", c.BusyTimeout.Milliseconds())} {
		q.Add("_pragma", p)
	}
	return "file:" + (&url.URL{Path: string(c.Path)}).EscapedPath() + "?" + q.Encode()
}

// newSink makes a destination's sink. stdout is where log: writes to.
func newSink(d config.Destination, stdout io.Writer, log *slog.Logger) (sink.Sink, error) {
	switch {
	case d.Kafka != nil:
		return newKafka(*d.Kafka, d, log)
	case d.RabbitMQ != nil:
		return newRabbitMQ(*d.RabbitMQ, d)
	case d.NATS != nil:
		return orNil(natssink.New(natsConfig(*d.NATS, d, log)))
	case d.Redis != nil:
		return newRedis(*d.Redis, d, log)
	case d.HTTP != nil:
		return newHTTP(*d.HTTP, d)
	case d.Log != nil:
		return newLog(*d.Log, d, stdout)
	default:
		return nil, fmt.Errorf("destination %s has no sink type", d.Name)
	}
}

func newKafka(c config.Kafka, d config.Destination, log *slog.Logger) (sink.Sink, error) {
	cfg := kafkasink.Config{
		Brokers: c.Brokers, ClientID: c.ClientID, Topics: Routes(d), Compression: c.Compression,
		Linger: c.Linger, DeliveryTimeout: c.DeliveryTimeout, MaxMessageBytes: int(c.MaxMessageBytes),
		TopicRefresh: c.TopicRefresh, Partitioner: c.Partitioner, Timestamp: c.Timestamp,
		Format: c.Format, Source: c.Source, Tombstones: c.Tombstones, TLS: encryption(c.TLS), Logger: log,
	}
	if err := applyConnectSettings(&cfg, c); err != nil {
		return nil, err
	}
	for _, t := range c.PerTopic {
		cfg.PerTopic = append(cfg.PerTopic, kafkasink.TopicSettings{Topics: t.Topics, Format: t.Format, Timestamp: t.Timestamp, Partitioner: t.Partitioner})
	}
	var err error
	if cfg.SASL, err = kafkaLogin(c.SASL); err != nil {
		return nil, err
	}
	return orNil(kafkasink.New(cfg))
}

// encryption is a tls block as sinks take it; nil: there is none.
func encryption(t *config.TLS) *sink.TLS {
	if t == nil {
		return nil
	}
	return &sink.TLS{
		CAFile: string(t.CAFile), CertFile: string(t.CertFile), KeyFile: string(t.KeyFile),
		ServerName: t.ServerName, InsecureSkipVerify: t.InsecureSkipVerify,
	}
}

func newRabbitMQ(c config.RabbitMQ, d config.Destination) (sink.Sink, error) {
	return orNil(rabbitsink.New(rabbitsink.Config{
		URLs: c.URLs, Name: c.Name, User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		Places:         Routes(d),
		ConfirmTimeout: c.ConfirmTimeout, MaxInFlight: c.MaxInFlight, TLS: encryption(c.TLS),
	}))
}

func newRedis(c config.Redis, d config.Destination, log *slog.Logger) (sink.Sink, error) {
	redissink.LogTo(log)
	return orNil(redissink.New(redisConfig(c, d)))
}

func redisConfig(c config.Redis, d config.Destination) redissink.Config {
	return redissink.Config{
		Addresses: c.Addresses, Cluster: c.Cluster, Master: c.Master, Database: c.Database, Name: c.Name,
		User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		SentinelUser: c.SentinelUser, SentinelPassword: c.SentinelPassword.Reveal(), SentinelPasswordSource: c.SentinelPassword.Source(),
		Streams: Routes(d), MaxLen: int64(c.MaxLen), Replicas: c.Replicas, Timeout: c.Timeout, MaxInFlight: c.MaxInFlight, TLS: encryption(c.TLS),
	}
}

func newHTTP(c config.HTTP, d config.Destination) (sink.Sink, error) {
	cfg, err := httpConfig(c, d)
	if err != nil {
		return nil, err
	}
	return orNil(httpsink.New(cfg))
}

func httpConfig(c config.HTTP, d config.Destination) (httpsink.Config, error) {
	cfg := httpsink.Config{
		URLs: Routes(d), Format: httpsink.Format(c.Format), Source: c.Source, Headers: map[string]string{},
		Timeout: c.Timeout, MaxPerHost: c.MaxPerHost, MaxPerSecond: c.MaxPerSecond, MaxInFlight: c.MaxInFlight, TLS: encryption(c.TLS),
		Success: c.Success, AnswerType: c.AnswerType,
	}
	for _, s := range c.Secrets {
		cfg.Secrets = append(cfg.Secrets, s.Reveal())
	}
	for _, h := range c.Headers {
		cfg.Headers[h.Name] = h.Value.Reveal()
	}
	for _, a := range c.Allow {
		p, err := netip.ParsePrefix(a)
		if err != nil {
			return cfg, err
		}
		cfg.Allow = append(cfg.Allow, p)
	}
	err := followHTTPSecrets(&cfg, c)
	return cfg, err
}

// orNil has a sink that could not be made be none, and not one that is nil.
func orNil[S sink.Sink](s S, err error) (sink.Sink, error) {
	if err != nil {
		return nil, err
	}
	return s, nil
}

func natsConfig(c config.NATS, d config.Destination, log *slog.Logger) natssink.Config {
	return natssink.Config{
		URLs: c.URLs, Name: c.Name, Destination: d.Name, Subjects: Routes(d), Stream: c.Stream, AckTimeout: c.AckTimeout, MaxInFlight: c.MaxInFlight,
		User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source(),
		Token: c.Token.Reveal(), TokenSource: c.Token.Source(), TLSFirst: c.TLSFirst,
		NKeyFile: string(c.NKeyFile), CredsFile: string(c.CredsFile), InboxPrefix: c.InboxPrefix, TLS: encryption(c.TLS), Logger: log,
	}
}

func newLog(c config.LogSink, d config.Destination, stdout io.Writer) (sink.Sink, error) {
	if c.File == "" {
		return logsink.New(logsink.Config{Writer: stdout, Rules: Routes(d)})
	}
	f, err := os.OpenFile(string(c.File), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	s, err := logsink.New(logsink.Config{Writer: f, Rules: Routes(d)})
	if err == nil {
		err = endLine(f)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &fileSink{Sink: s, file: f}, nil
}

// endLine ends a file's last line, where a process has died while it wrote it: the next one
// would be a part of it.
func endLine(f *os.File) error {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return err
	}
	r, err := os.Open(f.Name())
	if errors.Is(err, os.ErrPermission) { // it may be one for writing alone
		return nil
	}
	if err != nil {
		return err
	}
	last := make([]byte, 1)
	_, err = r.ReadAt(last, info.Size()-1)
	if err = errors.Join(err, r.Close()); err == nil && last[0] != '\n' {
		_, err = f.WriteString("\n")
	}
	return err
}

// fileSink is a log sink that closes its file.
type fileSink struct {
	*logsink.Sink
	file *os.File
}

func (s *fileSink) Close(context.Context) error { return s.file.Close() }

func joinRedacted(urls []string) string {
	redacted := make([]string, len(urls))
	for i, u := range urls {
		redacted[i] = redact.URL(u)
	}
	return strings.Join(redacted, ",")
}

// Place shows where a destination's events go, without secrets.
func Place(d config.Destination) string {
	to := ""
	if d.To != nil {
		to = "/" + redact.URL(d.To.String())
	}
	switch {
	case d.Kafka != nil:
		return "kafka://" + strings.Join(d.Kafka.Brokers, ",") + to
	case d.RabbitMQ != nil:
		return joinRedacted(d.RabbitMQ.URLs) + to
	case d.NATS != nil:
		return joinRedacted(d.NATS.URLs) + to
	case d.Redis != nil:
		return "redis://" + strings.Join(d.Redis.Addresses, ",") + to
	case d.HTTP != nil:
		return strings.TrimPrefix(cmp.Or(to, "/http:"), "/")
	case d.Log != nil && d.Log.File != "":
		return "log:" + string(d.Log.File)
	default:
		return "log:"
	}
}
