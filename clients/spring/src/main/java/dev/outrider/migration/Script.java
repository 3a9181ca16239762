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

  /** Returns the scripts of a set up to a version, which must be bundled. */
  static List<Script> upTo(Dialect dialect, PayloadColumn payload, MigrationSet set, int version) {
    List<Script> scripts = of(dialect, payload, set);
    Script last = scripts.get(scripts.size() - 1);
    if (version < 1 || version > last.version()) {
      throw new IllegalStateException("outrider.migrations.versions." + last.set() + " is "
          + version + ", but this starter has versions 1 to " + last.version() + " for " + dialect);
    }
    return scripts.stream().filter(script -> script.version() <= version).toList();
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
