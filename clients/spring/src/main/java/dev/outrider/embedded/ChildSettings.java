package dev.outrider.embedded;

import dev.outrider.autoconfigure.OutriderEmbeddedProperties;
import dev.outrider.autoconfigure.OutriderProperties;
import dev.outrider.autoconfigure.OutriderTaskProperties;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.PayloadColumn;
import dev.outrider.migration.Migrations;
import dev.outrider.task.Channel;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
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
import org.springframework.core.io.ClassPathResource;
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
  private final Channel channel;
  private final Supplier<Database> database;
  private final DataSourceSettings dataSource;
  private final PackagedSchemas schemas;
  private final Map<String, String> properties = new HashMap<>();

  /** Reads the properties. The beans are read when a child starts. */
  public ChildSettings(
      ApplicationContext context, OutriderEmbeddedProperties embedded, Channel channel,
      Supplier<Database> database) {
    this.context = context;
    this.embedded = embedded;
    this.channel = channel;
    this.database = database;
    this.dataSource = new DataSourceSettings(database, embedded);
    this.schemas = new PackagedSchemas(Path.of(embedded.getDirectory()));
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
    return channel.handlers().isEmpty() && channel.listeners().isEmpty() && !mayHaveDestinations();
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

  Channel channel() {
    return channel;
  }

  DataSourceSettings dataSource() {
    return dataSource;
  }

  /** Applies the migrations that an unreachable database has postponed. */
  void migrate() {
    context.getBeanProvider(Migrations.class).ifUnique(Migrations::ensureApplied);
  }

  /**
   * Returns the first message.
   *
   * @param application the result of {@link DataSourceSettings#observe}; null in the mode wait
   * @param realDestinations whether the mode test keeps the destinations
   */
  Map<String, Object> forMode(
      String mode, @Nullable Map<String, Object> application, boolean realDestinations) {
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
    addHandlersAndListeners(settings, mode);
    if (realDestinations) {
      settings.put("real_destinations", true);
    }
    if (mayHaveDestinations() && (realDestinations || !mode.equals("test")) && ClassUtils.isPresent(
        "org.springframework.kafka.core.ProducerFactory", context.getClassLoader())) {
      settings.put("kafka", KafkaSettings.describe(context));
    }
    if (embedded.getFile() != null) {
      addFile(settings, embedded.getFile());
    }
    Launcher.addTo(settings, embedded, context.getEnvironment());
    return settings;
  }

  private void addHandlersAndListeners(Map<String, Object> settings, String mode) {
    var tasks = new HashMap<String, Object>(Map.of("handlers", channel.handlers()));
    if (mode.equals("print")) {
      String address = context.getEnvironment()
          .getProperty("outrider.tasks.listen", "127.0.0.1:8081")
          .replaceFirst("^(0\\.0\\.0\\.0|\\[::])?:", "127.0.0.1:");
      tasks.put("url", "http://" + address + "/outrider/tasks");
    }
    if (!channel.handlers().isEmpty()) {
      settings.put("tasks", tasks);
    }
    if (!channel.listeners().isEmpty()) {
      settings.put("listeners", channel.listeners());
      settings.put("pool_size", dataSource.poolSize());
    }
  }

  /** Deletes the files that only the last child needed. */
  void cleanUp() {
    schemas.delete();
  }

  private Resource resource(String location) {
    var loader = new FileSystemResourceLoader();
    loader.setClassLoader(context.getClassLoader());
    return loader.getResource(location.startsWith("/") ? "file:" + location : location);
  }

  private void addFile(Map<String, Object> settings, String location) {
    Resource file = resource(location);
    try {
      String text = file.getContentAsString(StandardCharsets.UTF_8);
      settings.put("file_text",
          file instanceof ClassPathResource packaged && !settings.get("mode").equals("print")
              ? schemas.extract(packaged, text)
              : text);
      settings.put("file_name", location.startsWith("classpath:")
          ? Objects.requireNonNull(file.getFilename())
          : file.getFile().getPath());
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read outrider.embedded.file: " + e.getMessage(), e);
    }
  }
}
