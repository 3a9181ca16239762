package testdb

import (
	"database/sql"
	"fmt"
	"os"
	osexec "os/exec"
	"os/user"
	"path/filepath"
	"testing"
	"time"
)

// MySQLServer is a private MySQL or MariaDB server, for tests that replicate, change global settings or kill it.
// It can outlive a test, so the caller must kill it and remove its directory.
type MySQLServer struct {
	MariaDB bool
	// Port is set by the first Start.
	Port int

	program, dir string
	process      *osexec.Cmd
}

// InitMySQLServer initializes a server in dir. It uses the program of the shared server at dsn.
func InitMySQLServer(t testing.TB, dsn, dir string) *MySQLServer {
	t.Helper()
	shared, err := openMySQL(dsn)
	check(t, err)
	defer shared.Close()
	s := &MySQLServer{dir: dir}
	var installation string
	check(t, shared.QueryRow(`select @@basedir, version() like '%MariaDB%'`).Scan(&installation, &s.MariaDB))
	s.program = filepath.Join(installation, s.Either("bin/mysqld", "sbin/mariadbd"))
	if _, err := os.Stat(s.program); err != nil {
		if os.Getenv(EnvRequire) != "" {
			t.Fatalf("the server is not installed on this machine: %v", err)
		}
		t.Skipf("the server is not installed on this machine: %v", err)
	}
	initialize := s.command(t, s.Either(s.program, "mariadb-install-db"), s.Either("--initialize-insecure", "--skip-test-db"))
	if out, err := initialize.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	check(t, os.WriteFile(filepath.Join(dir, "init.sql"), []byte("set sql_log_bin = 0;\ncreate user if not exists root@'127.0.0.1';\n"+
		"grant all on *.* to root@'127.0.0.1' with grant option;\n"), 0o644))
	return s
}

// Copy creates another server from the files of a stopped one, which is faster than initializing it.
func (s *MySQLServer) Copy(t testing.TB, dir string) *MySQLServer {
	t.Helper()
	check(t, os.CopyFS(dir, os.DirFS(s.dir)))
	check(t, os.RemoveAll(filepath.Join(dir, "data", "auto.cnf"))) // holds server_uuid
	return &MySQLServer{MariaDB: s.MariaDB, program: s.program, dir: dir}
}

// Either returns the text for this kind of server.
func (s *MySQLServer) Either(mysql, mariaDB string) string {
	if s.MariaDB {
		return mariaDB
	}
	return mysql
}

// command uses setpriv, where it exists, so that the program also ends if the test panics.
func (s *MySQLServer) command(t testing.TB, program string, options ...string) *osexec.Cmd {
	t.Helper()
	account, err := user.Current()
	check(t, err)
	args := append([]string{program, "--no-defaults", "--user=" + account.Username, "--datadir=" + filepath.Join(s.dir, "data"),
		"--tmpdir=" + s.dir, // a starting server deletes the temporary files of any other
		"--innodb-flush-method=nosync", "--innodb-doublewrite=0", "--innodb-sync-spin-loops=0", "--innodb-use-native-aio=0",
		"--loose-innodb-log-writer-threads=OFF", "--loose-innodb-log-spin-cpu-pct-hwm=0",
		s.Either("--loose-innodb-redo-log-capacity=32M", "--innodb-log-file-size=32M")}, options...)
	if setpriv, err := osexec.LookPath("setpriv"); err == nil {
		args = append([]string{setpriv, "--pdeathsig=KILL"}, args...)
	}
	return osexec.Command(args[0], args[1:]...)
}

// Start starts the server with a binary log, and waits until it accepts connections.
func (s *MySQLServer) Start(t testing.TB, options ...string) {
	t.Helper()
	if s.Port == 0 {
		s.Port = AssignedPort(t)
	}
	logFile := filepath.Join(s.dir, "log.err")
	process := s.command(t, s.program, append([]string{"--bind-address=127.0.0.1", fmt.Sprint("--port=", s.Port), "--socket=",
		"--loose-mysqlx=OFF", "--skip-name-resolve", "--init-file=" + filepath.Join(s.dir, "init.sql"), "--log-error=" + logFile,
		fmt.Sprint("--server-id=", s.Port), "--log-bin=binlog", "--binlog-format=ROW", "--report-host=127.0.0.1",
		"--loose-gtid-mode=ON", "--loose-enforce-gtid-consistency=ON"}, options...)...)
	check(t, process.Start())
	s.process = process
	db, err := sql.Open("mysql", MySQLDriverDSN(t, s.DSN("mysql")))
	check(t, err)
	defer db.Close()
	for deadline := time.Now().Add(3 * time.Minute); db.Ping() != nil; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			log, _ := os.ReadFile(logFile)
			t.Fatalf("the server did not start: %s", log)
		}
	}
}

// Kill ends the server without a shutdown.
func (s *MySQLServer) Kill() {
	if s.process != nil {
		_ = s.process.Process.Kill() // it may have ended
		_ = s.process.Wait()         // reports the signal
	}
}

// Address returns host:port.
func (s *MySQLServer) Address() string { return fmt.Sprint("127.0.0.1:", s.Port) }

// DSN returns a URL that connects as root.
func (s *MySQLServer) DSN(database string) string {
	return "mysql://root@" + s.Address() + "/" + database
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("testdb: %v", err)
	}
}
