package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

@ExtendWith(OutputCaptureExtension.class)
class DatabaseWaitTest extends Applications {
  private static final String BACKGROUND = "outrider.embedded.background-start=true";
  private static final String WAITING = "waiting for the database";

  /** An empty database behind a proxy, which closes all connections until it is up. */
  private static final class Outage implements AutoCloseable {
    final HikariDataSource pool = new HikariDataSource();
    volatile boolean up;
    private final TestDatabase db;
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();

    Outage(Server server) throws IOException {
      db = TestDatabase.empty(server);
      pool.setJdbcUrl(db.jdbcUrl().replaceFirst("//[^/]+", "//127.0.0.1:" + listener.getLocalPort()));
      pool.setMaximumPoolSize(1);
      pool.setConnectionTimeout(5000);
      Child.inBackground("proxy", this::accept);
    }

    private void accept() {
      URI target = URI.create(db.dsn());
      try {
        while (true) {
          Socket client = listener.accept();
          if (up) {
            var server = new Socket(target.getHost(), target.getPort());
            sockets.add(client);
            copy(client, server);
            copy(server, client);
          } else {
            client.close();
          }
        }
      } catch (IOException e) {
        up = false;
      }
    }

    private static void copy(Socket from, Socket to) {
      Child.inBackground("proxy", () -> {
        try (from; to) {
          from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException expected) {
          // The other direction has closed the sockets.
        }
      });
    }

    void begin() throws IOException {
      up = false;
      for (Socket socket : sockets) {
        socket.close();
      }
    }

    void useUnknownLogin() {
      pool.setJdbcUrl(pool.getJdbcUrl().replaceFirst("user=", "user=unknown_"));
    }

    @Override
    public void close() throws IOException {
      listener.close();
      pool.close();
      db.close();
    }
  }

  @ParameterizedTest
  @EnumSource
  void waitsAndThenMigrates(Server server, CapturedOutput log) throws Exception {
    try (var outage = new Outage(server)) {
      CompletableFuture.runAsync(() -> until(() -> log.getAll().contains(WAITING))).thenRun(() -> outage.up = true);
      application(outage.pool).withBean(Jobs.class).run(context -> {
        assertThat(context).hasNotFailed();
        assertThat(outage.db.jdbc().queryForList("select 1 from inbox_events")).isEmpty(); // only the starter creates it
        until(() -> context.getBean(Jobs.class).done.contains("tick"));
      });
    }
  }

  @Test
  void checksTheConnectionAfterTheWait(CapturedOutput log) throws Exception {
    try (var outage = new Outage(Server.POSTGRES)) {
      CompletableFuture.runAsync(() -> until(() -> log.getAll().contains(WAITING))).thenRun(() -> outage.up = true);
      String other = outage.pool.getJdbcUrl().replace(outage.db.name(), TestDatabase.shared(Server.POSTGRES).name());
      application(outage.pool, "outrider.embedded.url=" + other).withBean(Jobs.class)
          .run(context -> assertThat(context).getFailure().hasStackTraceContaining("see different tables"));
    }
  }

  @Test
  void startsInTheBackgroundAndWaitsAgainAfterACrash(CapturedOutput log) throws Exception {
    try (var outage = new Outage(Server.POSTGRES)) {
      application(outage.pool, BACKGROUND).withBean(Jobs.class).run(context -> {
        List<String> done = context.getBean(Jobs.class).done;
        outage.up = true;
        until(() -> done.contains("tick"));
        assertThat(log).doesNotContain("Starting Outrider again");

        ProcessHandle first = children().get(0);
        outage.begin();
        first.destroyForcibly();
        until(() -> log.getAll().split("nothing is delivered until").length > 2);
        outage.db.jdbc().update("insert into outbox_tasks (task_type, unique_key) values ('Quick', 'later')");
        outage.up = true;
        until(() -> done.contains("later"));
      });
    }
  }

  @Test
  void closingTheContextEndsTheWait(CapturedOutput log) throws Exception {
    try (var outage = new Outage(Server.POSTGRES)) {
      application(outage.pool, BACKGROUND).withBean(Jobs.class).run(context -> assertThat(children()).hasSize(1));
      assertThat(children()).isEmpty();
      assertThat(log).doesNotContain("did not stop in time");
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void failsAtOnceWithAWrongLogin(boolean background, CapturedOutput log) throws Exception {
    try (var outage = new Outage(Server.MYSQL)) {
      outage.up = true;
      outage.useUnknownLogin();
      application(outage.pool, "outrider.embedded.background-start=" + background).withBean(Jobs.class)
          .run(context -> assertThat(context).getFailure().rootCause().isInstanceOf(SQLException.class).hasMessageContaining("Access denied"));
      assertThat(log).doesNotContain(WAITING);
    }
  }

  @Test
  void logsALaterFailureAsAnError(CapturedOutput log) throws Exception {
    try (var outage = new Outage(Server.MYSQL)) {
      outage.useUnknownLogin();
      application(outage.pool, BACKGROUND).withBean(Jobs.class).run(context -> {
        assertThat(context).hasNotFailed();
        outage.up = true;
        until(() -> log.getAll().lines().anyMatch(line -> line.matches(".*ERROR.*EmbeddedOutrider.*Access denied.*")));
      });
    }
  }

  @Test
  void stillFailsForWhatNoChildCanWaitFor() throws Exception {
    try (var outage = new Outage(Server.POSTGRES)) {
      application(outage.pool, BACKGROUND) // without handlers, no child runs
          .run(context -> assertThat(context).getFailure().hasStackTraceContaining("Failed to obtain JDBC Connection"));
      application(outage.pool, BACKGROUND, "outrider.embedded.url=" + outage.pool.getJdbcUrl() + "&socketFactory=x.Y").withBean(Jobs.class)
          .run(context -> assertThat(context).getFailure().rootCause().hasMessageContaining("socketFactory"));
      outage.pool.setJdbcUrl(outage.pool.getJdbcUrl().replace("jdbc:", "jdbc:p6spy:"));
      application(outage.pool, BACKGROUND).withBean(Jobs.class)
          .run(context -> assertThat(context).getFailure().hasStackTraceContaining("Failed to obtain JDBC Connection"));
    }
  }
}
