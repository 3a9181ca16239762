package dev.outrider.embedded;

import dev.outrider.autoconfigure.OutriderEmbeddedProperties;
import dev.outrider.autoconfigure.OutriderProperties;
import dev.outrider.autoconfigure.OutriderTaskProperties;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.PayloadColumn;
import dev.outrider.migration.Migrations;
import dev.outrider.task.TaskListener;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName.Form;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.boot.context.properties.source.UnboundElementsSourceFilter;
import org.springframework.context.ApplicationContext;
import org.springframework.core.io.FileSystemResourceLoader;
import org.springframework.core.io.Resource;
import org.springframework.util.ClassUtils;

/** Describes the application to the child, which derives its configuration from that. */
public final class ChildSettings {
  /** The names that can follow "outrider.", without punctuation. */
  private static final Set<String> KNOWN = Set.of("destinations", "embedded", "flushjpa", "health",
      "jacksonversion", "limits", "migrations", "payloadcolumn", "printconfig", "retention",
      "schema", "tasks", "worker");

  private final ApplicationContext context;
  private final OutriderEmbeddedProperties embedded;
  private final TaskListener listener;
  private final Supplier<Database> database;
  private final DataSourceSettings dataSource;
  private final Map<String, String> properties = new HashMap<>();

  /** Reads the properties. The beans are read when a child starts. */
  public ChildSettings(
      ApplicationContext context, OutriderEmbeddedProperties embedded, TaskListener listener,
      Supplier<Database> database) {
    this.context = context;
    this.embedded = embedded;
    this.listener = listener;
    this.database = database;
    this.dataSource = new DataSourceSettings(database, embedded);
    for (String block : List.of("destinations", "worker", "retention")) {
      Binder.get(context.getEnvironment())
          .bind("outrider." + block, Bindable.mapOf(String.class, String.class))
          .orElse(Map.of())
          .forEach((key, value) -> properties.put(block + "." + key, value));
    }
    properties.put("embedded.signals", "true");
    Duration idlePoll = embedded.getIdlePoll();
    if (idlePoll != null) {
      properties.put("embedded.idle-poll", idlePoll.toMillis() + "ms");
    }
    properties.put("embedded.interrupts", "true");
    properties.put("embedded.stops-tasks", "true");
    Duration shutdownWait = context.getBean(OutriderTaskProperties.class).getShutdownWait();
    if (shutdownWait != null) {
      properties.put("embedded.shutdown-wait", shutdownWait.toMillis() + "ms");
    }
    warnAboutUnknownProperties();
  }

  /** Skips the environment, which can have variables for the outrider command. */
  private void warnAboutUnknownProperties() {
    var prefix = ConfigurationPropertyName.of("outrider");
    for (var source : ConfigurationPropertySources.get(context.getEnvironment())) {
      if (source instanceof IterableConfigurationPropertySource names
          && new UnboundElementsSourceFilter().apply(source)) {
        names.stream()
            .filter(prefix::isAncestorOf)
            .filter(name -> !KNOWN.contains(name.getElement(1, Form.UNIFORM)))
            .forEach(name -> LogFactory.getLog(ChildSettings.class).warn("The property " + name
                + " is ignored; delivery is set by outrider.destinations and outrider.worker"));
      }
    }
  }

  boolean isEmpty() {
    return listener.handlers().isEmpty() && !mayHaveDestinations();
  }

  boolean cleansInbox() {
    return properties.containsKey("retention.inbox");
  }

  @Nullable String adoptedTable() {
    return embedded.getFile() == null ? null : AdoptedTable.nameIn(resource(embedded.getFile()));
  }

  private boolean mayHaveDestinations() {
    return embedded.getFile() != null
        || properties.keySet().stream().anyMatch(key -> key.startsWith("destinations."));
  }

  Database database() {
    return database.get();
  }

  TaskListener listener() {
    return listener;
  }

  DataSourceSettings dataSource() {
    return dataSource;
  }

  /** Applies the migrations that an unreachable database has postponed. */
  void migrate() {
    context.getBeanProvider(Migrations.class).ifUnique(Migrations::ensureApplied);
  }

  /**
   * Returns the first message. Unless the mode is print, it starts the listener.
   *
   * @param application the result of {@link DataSourceSettings#observe}; null in the mode wait
   */
  Map<String, Object> forMode(String mode, @Nullable Map<String, Object> application) {
    OutriderProperties outrider = context.getBean(OutriderProperties.class);
    var settings = new HashMap<String, Object>(Map.of(
        "mode", mode,
        "database", dataSource.describe(),
        "schema", Objects.requireNonNullElse(database.get().schema(), ""),
        "create_tables", outrider.getMigrations().isEnabled(),
        "migration_sets", outrider.getMigrations().getSets().stream()
            .map(set -> set.name().toLowerCase(Locale.ROOT)).toList(),
        "json_payload", outrider.getPayloadColumn() == PayloadColumn.JSON,
        "properties", properties,
        "console", embedded.getConsole(),
        "directory", embedded.getDirectory()));
    if (application != null) {
      settings.put("application", application);
    }
    if (embedded.isBackgroundStart() && Set.of("run", "wait").contains(mode)) {
      settings.put("background_start", true);
    }
    if (embedded.getMaxConns() != null) {
      settings.put("max_conns", embedded.getMaxConns());
    }
    if (!listener.handlers().isEmpty()) {
      settings.put("tasks", Map.of("url", "http://" + taskAddress(mode) + "/outrider/tasks",
          "secret", listener.secret(), "handlers", listener.handlers()));
    }
    if (mayHaveDestinations() && !mode.equals("test") && ClassUtils.isPresent(
        "org.springframework.kafka.core.ProducerFactory", context.getClassLoader())) {
      settings.put("kafka", KafkaSettings.describe(context));
    }
    if (embedded.getFile() != null) {
      addFile(settings, embedded.getFile());
    }
    Launcher.addTo(settings, embedded, context.getEnvironment());
    return settings;
  }

  private String taskAddress(String mode) {
    if (mode.equals("print")) {
      return context.getEnvironment().getProperty("outrider.tasks.listen", "127.0.0.1:8081")
          .replaceFirst("^(0\\.0\\.0\\.0|\\[::])?:", "127.0.0.1:");
    }
    listener.start();
    return "127.0.0.1:" + listener.port();
  }

  private Resource resource(String location) {
    var loader = new FileSystemResourceLoader();
    loader.setClassLoader(context.getClassLoader());
    return loader.getResource(location.startsWith("/") ? "file:" + location : location);
  }

  private void addFile(Map<String, Object> settings, String location) {
    Resource file = resource(location);
    try {
      settings.put("file_text", file.getContentAsString(StandardCharsets.UTF_8));
      settings.put("file_name", location.startsWith("classpath:")
          ? Objects.requireNonNull(file.getFilename())
          : file.getFile().getPath());
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read outrider.embedded.file: " + e.getMessage(), e);
    }
  }
}
