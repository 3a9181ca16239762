package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.util.FileSystemUtils;

/** A PostgreSQL server with TLS, which the shared one lacks. The role "certified" logs in with a certificate. */
final class OwnPostgres implements AutoCloseable {
  final Path directory = Files.createTempDirectory("postgres");
  final int port;

  /** Starts a server, as a standby if a primary is given. */
  OwnPostgres(OwnPostgres primary) throws IOException {
    try (var socket = new ServerSocket(0)) {
      port = socket.getLocalPort();
    }
    directory.toFile().setWritable(true, false);
    directory.toFile().setReadable(true, false);
    directory.toFile().setExecutable(true, false);
    if (primary == null) {
      run("initdb -D data -U postgres --auth=trust --no-sync -E UTF8 --locale=C");
      run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout data/server.key -out data/server.crt"
          + " && chmod 600 data/server.key && cp data/server.crt data/clients.crt && sed -i '1i hostssl all certified all cert' data/pg_hba.conf");
    } else {
      run("pg_basebackup -D data -R -c fast --no-sync -h 127.0.0.1 -U postgres -p " + primary.port);
    }
    Files.writeString(directory.resolve("data/postgresql.conf"), """
        port = %d
        listen_addresses = '127.0.0.1'
        unix_socket_directories = ''
        fsync = off
        ssl = on
        ssl_ca_file = 'clients.crt'
        """.formatted(port), StandardOpenOption.APPEND);
    run("pg_ctl -D data -l log -w start");
  }

  /** Runs a command in the directory, as a user that PostgreSQL accepts. */
  void run(String command) throws IOException {
    String script = "PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):$PATH; [ $(id -u) != 0 ] || as='setpriv --reuid=65534 --regid=65534 --clear-groups';"
        + " exec $as sh -c \"$0\"";
    Process process = new ProcessBuilder("sh", "-c", script, command).directory(directory.toFile()).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes());
    assertThat(process.onExit().join().exitValue()).as(output).isZero();
  }

  String url() {
    return "jdbc:postgresql://localhost:" + port + "/postgres";
  }

  JdbcTemplate jdbc() {
    return new JdbcTemplate(new DriverManagerDataSource(url(), "postgres", ""));
  }

  @Override
  public void close() throws IOException {
    run("pg_ctl -D data -m immediate -w stop");
    FileSystemUtils.deleteRecursively(directory);
  }
}
