package dev.outrider.jdbc;

import dev.outrider.Batch;
import dev.outrider.BatchStatus;
import dev.outrider.Event;
import dev.outrider.Limits;
import dev.outrider.Message;
import dev.outrider.Outbox;
import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.internal.Row;
import dev.outrider.internal.RowEncoder;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.util.ClassUtils;

/** Writes events and tasks on the JDBC connection of the current Spring transaction. */
public final class JdbcOutbox implements Outbox {
  private static final boolean JPA =
      present("org.springframework.orm.jpa.EntityManagerHolder")
          && present("jakarta.persistence.EntityManager");

  /** The settings that {@code outrider.*} properties provide in a Spring Boot application. */
  public record Options(Limits limits, PayloadColumn payloadColumn, boolean flushJpa) {
    public static final Options DEFAULT = new Options(Limits.DEFAULT, PayloadColumn.BYTEA, true);

    void requireSupport(Dialect dialect) {
      if (dialect == Dialect.MYSQL && payloadColumn == PayloadColumn.JSON) {
        throw new IllegalStateException("outrider.payload-column: json requires PostgreSQL");
      }
      // In some SQL modes, MySQL silently truncates text that exceeds the column.
      if (dialect == Dialect.MYSQL
          && (limits.maxType() < 0 || limits.maxType() > Limits.LARGEST_KEY)) {
        throw new IllegalStateException(
            "outrider.limits.max-type must be between 1 and " + Limits.LARGEST_KEY + " on MySQL");
      }
    }
  }

  private final Database database;
  private final Options options;
  private final RowEncoder encoder;

  /** Creates an outbox with the default options and without tracing. */
  public JdbcOutbox(Database database, PayloadCodec codec) {
    this(database, codec, Options.DEFAULT, () -> null);
  }

  /** Creates an outbox that takes the default W3C trace context from {@code currentTrace}. */
  public JdbcOutbox(
      Database database, PayloadCodec codec, Options options,
      Supplier<@Nullable String> currentTrace) {
    this(database, codec, options, currentTrace, (message, body) -> {});
  }

  /**
   * Creates an outbox that passes each task and event with a payload to a check, which calls
   * {@code TaskHandlers.check} or {@code OutboxListeners.check}.
   */
  public JdbcOutbox(
      Database database, PayloadCodec codec, Options options,
      Supplier<@Nullable String> currentTrace, BiConsumer<Message<?>, byte[]> recipientCheck) {
    this.database = database;
    this.options = options;
    boolean jsonOnly = options.payloadColumn() == PayloadColumn.JSON;
    this.encoder = new RowEncoder(codec, options.limits(), jsonOnly, currentTrace, recipientCheck);
  }

  @Override
  public List<UUID> publishAll(Collection<Event> events) {
    database.requireTransaction("Outbox.publish");
    if (JPA && options.flushJpa() && anyOrdered(events)) {
      JpaFlush.flush(); // it sets the versions and generated IDs that a payload can contain
    }
    List<Row<Event>> rows = encoder.events(events);
    insert(Table.EVENTS, rows);
    var ids = new UUID[rows.size()];
    for (int i = 0; i < ids.length; i++) {
      ids[i] = rows.get(i).id();
    }
    return List.of(ids);
  }

  @Override
  public int enqueueAll(Collection<Task> tasks) {
    database.requireTransaction("Outbox.enqueue");
    return writeTasks(encoder.tasks(tasks));
  }

  @Override
  public boolean cancel(String type, Object uniqueKey) {
    return change("Outbox.cancel", Task.of(type, null).unique(uniqueKey)).cancel();
  }

  @Override
  public boolean stopTaskByKey(String type, Object uniqueKey) {
    return change("Outbox.stopTaskByKey", Task.of(type, null).unique(uniqueKey)).stop();
  }

  @Override
  public boolean stopTask(UUID id) {
    database.requireTransaction("Outbox.stopTask");
    return TaskChange.stopById(database, id);
  }

  @Override
  public boolean move(String type, Object uniqueKey, Duration delay) {
    return change("Outbox.move", Task.of(type, null).unique(uniqueKey).delay(delay)).move();
  }

  @Override
  public boolean move(String type, Object uniqueKey, Instant time) {
    return change("Outbox.move", Task.of(type, null).unique(uniqueKey).availableAt(time)).move();
  }

  @Override
  public boolean replace(Task task) {
    return change("Outbox.replace", task).replace();
  }

  @Override
  public Optional<TaskStatus> findTask(UUID id) {
    return new TaskLookup(database).byId(id);
  }

  @Override
  public Optional<TaskStatus> findTaskByKey(String type, Object uniqueKey) {
    Row<Task> row = encoder.keyedTask(Task.of(type, null).unique(uniqueKey));
    return new TaskLookup(database).byKey(row);
  }

  @Override
  public int enqueueBatch(Batch batch, Collection<Task> members) {
    database.requireTransaction("Outbox.enqueueBatch");
    Row<Task> then = encoder.follower(batch);
    List<Row<Task>> rows = encoder.members(batch.getName(), members, false);
    return batches().create(batch, then, rows);
  }

  @Override
  public int addToBatch(String name, Collection<Task> members) {
    database.requireTransaction("Outbox.addToBatch");
    return batches().add(name, encoder.members(name, members, true));
  }

  @Override
  public Optional<BatchStatus> findBatch(String name) {
    return batches().find(encoder.batchName(name));
  }

  @Override
  public boolean cancelBatch(String name) {
    database.requireTransaction("Outbox.cancelBatch");
    return batches().cancel(encoder.batchName(name));
  }

  private Batches batches() {
    options.requireSupport(database.dialect());
    return new Batches(database, this::writeTasks);
  }

  private int writeTasks(List<Row<Task>> tasks) {
    int added = new UniqueTasks(database, rows -> insert(Table.TASKS, rows)).write(tasks);
    if (added < tasks.size()) {
      added += new Takeover(database, options.payloadColumn()).storeDropped(tasks);
    }
    return added;
  }

  private TaskChange change(String operation, Task task) {
    database.requireTransaction(operation);
    Row<Task> row = encoder.keyedTask(task);
    options.requireSupport(database.dialect());
    return new TaskChange(database, options.payloadColumn(), row);
  }

  private int insert(Table table, List<? extends Row<?>> rows) {
    Dialect dialect = database.dialect();
    options.requireSupport(dialect);
    int added = 0;
    for (Insert insert : Insert.of(dialect, options.payloadColumn(), database.name(table), rows)) {
      added += insert.added(database.update(table, insert.sql(), insert.arguments()));
    }
    return added;
  }

  private static boolean anyOrdered(Collection<Event> events) {
    for (Event event : events) {
      if (event != null && !event.isUnordered()) { // the encoder refuses null
        return true;
      }
    }
    return false;
  }

  private static boolean present(String name) {
    return ClassUtils.isPresent(name, JdbcOutbox.class.getClassLoader());
  }
}
