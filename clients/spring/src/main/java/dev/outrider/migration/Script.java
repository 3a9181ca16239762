package dev.outrider.migration;

import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.PayloadColumn;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.TreeMap;
import org.springframework.core.io.Resource;
import org.springframework.core.io.support.PathMatchingResourcePatternResolver;

/**
 * A bundled file from {@code outrider migrate sql --format flyway}. A script records itself in
 * outbox_migrations, and can run again.
 */
record Script(String set, int version, String name, String sql) {
  /** The migrations that read or lock all of outbox_tasks. None does that to outbox_events. */
  private static final List<String> WHOLE_TABLE =
      List.of("_steering.sql", "_outcomes.sql", "_batches.sql");

  Script {
    sql = sql.replace("\r\n", "\n");
  }

  /** Returns the scripts of a set in version order. */
  static List<Script> of(Dialect dialect, PayloadColumn payload, MigrationSet set) {
    String setName = set.name().toLowerCase(Locale.ROOT);
    var scripts = new TreeMap<Integer, Script>();
    var directories = new ArrayList<>(List.of(dialect.name().toLowerCase(Locale.ROOT)));
    if (dialect == Dialect.POSTGRES && payload == PayloadColumn.JSON) {
      directories.add("postgres-json"); // has only the files that differ
    }
    var resolver = new PathMatchingResourcePatternResolver(Script.class.getClassLoader());
    try {
      for (String directory : directories) {
        String prefix = "R__outrider_" + setName + "_";
        String pattern = "classpath*:dev/outrider/migration/sql/" + directory + "/" + prefix + "*";
        for (Resource file : resolver.getResources(pattern)) {
          String name = Objects.requireNonNull(file.getFilename());
          int version = Integer.parseInt(name, prefix.length(), prefix.length() + 4, 10);
          String sql = file.getContentAsString(StandardCharsets.UTF_8);
          scripts.put(version, new Script(setName, version, name, sql));
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    if (scripts.isEmpty()) {
      throw new IllegalStateException("the class path has no SQL for the Outrider set " + setName);
    }
    return List.copyOf(scripts.values());
  }

  /** Reports whether the script can block inserts for a time that grows with outbox_tasks. */
  boolean locksWholeTable() {
    return WHOLE_TABLE.stream().anyMatch(name::endsWith);
  }

  /** Identifies the script's row in outbox_migrations. */
  String id() {
    return set + " " + version;
  }

  /** Splits the script for MySQL, whose drivers take one statement at a time. */
  List<String> statements(Dialect dialect) {
    return dialect == Dialect.MYSQL ? List.of(sql.strip().split(";\\n")) : List.of(sql);
  }
}
