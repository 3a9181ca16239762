package mystore_test

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/mylogin"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// groupMember is a member of a multi-primary group, with a connection of the driver's default settings.
type groupMember struct {
	t      *testing.T
	server *testdb.MySQLServer
	root   *sql.DB
}

func (m groupMember) exec(statements ...string) {
	m.t.Helper()
	for _, s := range statements {
		if _, err := m.root.ExecContext(m.t.Context(), s); err != nil {
			m.t.Fatalf("%s: %v", s, err)
		}
	}
}

func (m groupMember) holds(query string) (holds bool) {
	return m.root.QueryRowContext(m.t.Context(), query).Scan(&holds) == nil && holds
}

func startGroup(t *testing.T) (members [2]groupMember) {
	t.Helper()
	dsn := testdb.MySQL(t)
	shared, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer shared.Close()
	var supported bool
	if err := shared.QueryRowContext(t.Context(), `select false /*!80022 or version() not like '%MariaDB%' */`).Scan(&supported); err != nil {
		t.Fatal(err)
	} else if !supported {
		t.Fatal("the group's options need MySQL 8.0.22")
	}
	first := testdb.InitMySQLServer(t, dsn, t.TempDir())
	seed := fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t))
	for i, server := range []*testdb.MySQLServer{first, first.Copy(t, t.TempDir())} {
		t.Cleanup(server.Kill)
		address := seed
		if i > 0 {
			address = fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t))
		}
		server.Start(t, "--plugin-load-add=group_replication.so", "--group-replication-group-name=aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa",
			"--group-replication-start-on-boot=OFF", "--group-replication-single-primary-mode=OFF", "--group-replication-ip-allowlist=127.0.0.1",
			"--group-replication-local-address="+address, "--group-replication-group-seeds="+seed, "--relay-log=relay",
			fmt.Sprint("--group-replication-bootstrap-group=", 1-i))
		root, err := sql.Open("mysql", testdb.MySQLDriverDSN(t, server.DSN("mysql")))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { root.Close() })
		members[i] = groupMember{t, server, root}
		members[i].exec(`start group_replication user = 'root'`)
	}
	testkit.Until(t, "both members are online", func() bool {
		return members[1].holds(`select count(*) = 2 from performance_schema.replication_group_members where member_state = 'ONLINE'`)
	})
	return members
}

// fallBehind keeps m from applying a commit of add, until catchUp is called.
func (m groupMember) fallBehind() (catchUp func()) {
	conn, err := m.root.Conn(m.t.Context())
	if err == nil {
		_, err = conn.ExecContext(m.t.Context(), `lock tables shop.unrelated read`)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return func() { sqldb.DiscardConn(conn) }
}

func (m groupMember) add(n int) {
	m.exec(fmt.Sprintf(`call shop.add_to_counter(%d)`, n))
}

func TestMultiPrimaryGroup(t *testing.T) {
	t.Parallel()
	members := startGroup(t)
	other, late := members[0], members[1]
	other.exec(`create database shop`, `create table shop.unrelated (id serial primary key)`, `create table shop.counter (id int primary key, n int)`,
		`insert into shop.counter values (1, 0)`,
		`create procedure shop.add_to_counter(more int) begin start transaction; insert into unrelated values (); update counter set n = n + more; commit; end`,
		`create user relay@'127.0.0.1'`, `grant select, update on shop.* to relay@'127.0.0.1'`)
	pool, err := mystore.OpenDB("mysql://relay@" + late.server.Address() + "/shop")
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	testkit.Eventually(t, pool.Ping)
	read := func() (n int) {
		if err := pool.QueryRowContext(t.Context(), `select n as latest from counter`).Scan(&n); err != nil {
			t.Error(err)
		}
		return n
	}

	catchUp := late.fallBehind()
	other.add(1)
	result := make(chan int, 1)
	go func() { result <- read() }()
	testkit.Until(t, "the read waits or returns", func() bool {
		return len(result) > 0 || late.holds(`select count(*) from information_schema.processlist where user = 'relay' and state = 'Executing hook on transaction begin.'`)
	})
	catchUp()
	if <-result != 1 {
		t.Error("a member that is behind has answered without an earlier commit")
	}

	// A member that is behind refuses the commit. One that is not has already aborted the transaction.
	db := sqldb.New(pool, outrider.MySQL, sqldb.Options{Errors: mylogin.Errors{}})
	for _, behind := range []bool{true, false} {
		before, attempts := read(), 0
		err := db.Write(t.Context(), func(tx *sqldb.Tx) error {
			if _, err := tx.Exec(`update counter set n = n + 1`); err != nil {
				return err
			}
			if attempts++; attempts > 1 {
				return nil
			}
			if behind {
				catchUp := late.fallBehind()
				go func() {
					defer catchUp()
					testkit.Until(t, "the commit is refused", func() bool {
						return late.holds(`select max(count_conflicts_detected) > 0 from performance_schema.replication_group_member_stats`)
					})
				}()
			}
			other.add(10)
			testkit.Until(t, "the other commit is applied", func() bool { return behind || late.holds(fmt.Sprint(`select n = 10 + `, before, ` from shop.counter`)) })
			return nil
		})
		if added := read() - before; err != nil || attempts != 2 || added != 11 {
			t.Errorf("behind: %v: %d attempts have added %d: %v", behind, attempts, added, err)
		}
	}
}
