package dev.outrider.test;

import dev.outrider.Batch;
import dev.outrider.BatchException;
import dev.outrider.BatchStatus;
import dev.outrider.Event;
import dev.outrider.Limits;
import dev.outrider.Outbox;
import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.internal.Row;
import dev.outrider.internal.RowEncoder;
import dev.outrider.json.PayloadCodecs;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An outbox for tests without a database. It applies the same checks, serialization and unique keys
 * as the real one. It needs no transaction, and a rollback does not affect it. Every task counts
 * as waiting, so a lookup reports it as queued, scheduled or canceled, and no batch completes.
 */
public final class InMemoryOutbox implements Outbox, RecordedMessages {
  private record StoredBatch(@Nullable RecordedTask then, @Nullable String parent) {}

  private final PayloadCodec codec;
  private final RowEncoder encoder;
  private final List<RecordedEvent> events = new ArrayList<>();
  private final List<RecordedTask> tasks = new ArrayList<>();
  private final List<RecordedTask> canceled = new ArrayList<>();
  private final Set<List<String>> uniqueKeys = new HashSet<>();
  private final Map<String, StoredBatch> batches = new HashMap<>();
  private final Set<String> canceledBatches = new HashSet<>();

  /** Uses the default limits, and the Jackson version on the class path. */
  public InMemoryOutbox() {
    this(PayloadCodecs.standalone(), Limits.DEFAULT);
  }

  /** Uses the given codec and limits. */
  public InMemoryOutbox(PayloadCodec codec, Limits limits) {
    this.codec = codec;
    this.encoder = new RowEncoder(codec, limits, false, () -> null, (task, body) -> {});
  }

  @Override
  public synchronized List<UUID> publishAll(Collection<Event> batch) {
    List<Row<Event>> rows = encoder.events(batch);
    for (Row<Event> row : rows) {
      Event event = row.message();
      events.add(new RecordedEvent(
          fields(row), event.getAggregateType(), event.getAggregateId(), row.key()));
    }
    return rows.stream().map(Row::id).toList();
  }

  @Override
  public synchronized int enqueueAll(Collection<Task> batch) {
    return store(encoder.tasks(batch));
  }

  private int store(List<Row<Task>> rows) {
    int before = tasks.size();
    for (Row<Task> row : rows) {
      if (row.key() == null || uniqueKeys.add(List.of(row.message().getType(), row.key()))) {
        tasks.add(recorded(row));
      }
    }
    return tasks.size() - before;
  }

  @Override
  public synchronized boolean cancel(String type, Object uniqueKey) {
    Row<Task> row = encoder.keyedTask(Task.of(type, null).unique(uniqueKey));
    tasks.stream().filter(task -> holdsKey(task, row)).forEach(canceled::add);
    tasks.removeIf(task -> holdsKey(task, row));
    return uniqueKeys.remove(List.of(type, row.key()));
  }

  @Override
  public boolean stopTaskByKey(String type, Object uniqueKey) {
    return cancel(type, uniqueKey);
  }

  @Override
  public synchronized boolean stopTask(UUID id) {
    Optional<RecordedTask> found = newest(tasks, task -> id.equals(task.getId()));
    found.ifPresent(this::discard);
    return found.isPresent();
  }

  private void discard(RecordedTask task) {
    tasks.remove(task);
    canceled.add(task);
    uniqueKeys.remove(Arrays.asList(task.getType(), task.getUniqueKey()));
  }

  @Override
  public boolean move(String type, Object uniqueKey, Duration delay) {
    return move(encoder.keyedTask(Task.of(type, null).unique(uniqueKey).delay(delay)));
  }

  @Override
  public boolean move(String type, Object uniqueKey, Instant time) {
    return move(encoder.keyedTask(Task.of(type, null).unique(uniqueKey).availableAt(time)));
  }

  private synchronized boolean move(Row<Task> row) {
    tasks.replaceAll(task -> holdsKey(task, row) ? task.movedTo(fields(row).availableAt()) : task);
    return uniqueKeys.contains(List.of(row.message().getType(), row.key()));
  }

  @Override
  public synchronized boolean replace(Task replacement) {
    Row<Task> row = encoder.keyedTask(replacement);
    if (uniqueKeys.add(List.of(replacement.getType(), row.key()))) {
      tasks.add(recorded(row));
    } else {
      tasks.replaceAll(task -> holdsKey(task, row)
          ? recorded(row, task.isOnce(), task.getBatch(), task.getMemberKey())
          : task);
    }
    return true;
  }

  @Override
  public synchronized Optional<TaskStatus> findTask(UUID id) {
    Predicate<RecordedTask> hasId = task -> id.equals(task.getId());
    return newest(tasks, hasId).map(InMemoryOutbox::waiting)
        .or(() -> newest(canceled, hasId).map(task -> status(task, TaskStatus.State.CANCELED)));
  }

  @Override
  public synchronized Optional<TaskStatus> findTaskByKey(String type, Object uniqueKey) {
    Row<Task> row = encoder.keyedTask(Task.of(type, null).unique(uniqueKey));
    return newest(tasks, task -> holdsKey(task, row)).map(InMemoryOutbox::waiting);
  }

  @Override
  public synchronized int enqueueBatch(Batch batch, Collection<Task> members) {
    Row<Task> then = encoder.follower(batch);
    List<Row<Task>> rows = encoder.members(batch.getName(), members, false);
    if (batch.getParent() != null && !isOpen(batch.getParent())) {
      return 0;
    }
    if (batches.containsKey(batch.getName())) {
      throw new BatchException.Exists(batch.getName());
    }
    int added = storeMembers(batch.getName(), rows);
    batches.put(batch.getName(), new StoredBatch(
        then == null ? null : recorded(then, false, batch.getParent(), null), batch.getParent()));
    return added;
  }

  @Override
  public synchronized int addToBatch(String name, Collection<Task> members) {
    List<Row<Task>> rows = encoder.members(name, members, true);
    return isOpen(name) ? storeMembers(name, rows) : 0;
  }

  private boolean isOpen(String batch) {
    if (!batches.containsKey(batch)) {
      throw new BatchException.Closed(batch);
    }
    return !canceledBatches.contains(batch);
  }

  private int storeMembers(String batch, List<Row<Task>> members) {
    var known = new HashSet<@Nullable String>();
    Stream.concat(membersIn(tasks, batch).stream(), membersIn(canceled, batch).stream())
        .forEach(task -> known.add(task.getMemberKey()));
    List<Row<Task>> rows = members.stream()
        .filter(row -> row.memberKey() == null || known.add(row.memberKey())).toList();
    var taken = new HashSet<>(uniqueKeys);
    for (Row<Task> row : rows) {
      if (row.key() != null && !taken.add(List.of(row.message().getType(), row.key()))) {
        throw new BatchException.UniqueTaken(batch);
      }
    }
    return store(rows);
  }

  @Override
  public synchronized Optional<BatchStatus> findBatch(String name) {
    return Optional.ofNullable(batches.get(encoder.batchName(name))).map(batch -> new BatchStatus(
        isOpen(name) ? BatchStatus.State.OPEN : BatchStatus.State.CANCELED,
        membersIn(tasks, name).size() + openChildren(name).size(), 0, 0, 0,
        membersIn(canceled, name).size(), batch.then() == null ? null : batch.then().getId()));
  }

  @Override
  public synchronized boolean cancelBatch(String name) {
    if (!batches.containsKey(encoder.batchName(name)) || !canceledBatches.add(name)) {
      return false;
    }
    membersIn(tasks, name).forEach(this::discard);
    openChildren(name).forEach(this::cancelBatch);
    taskAfter(name).ifPresent(canceled::add);
    return true;
  }

  /** Returns the task that follows a batch. {@link #tasks()} omits it, as it is not enqueued. */
  public synchronized Optional<RecordedTask> taskAfter(String batch) {
    return Optional.ofNullable(batches.get(batch)).map(StoredBatch::then);
  }

  private List<String> openChildren(String parent) {
    return batches.keySet().stream()
        .filter(name -> parent.equals(batches.get(name).parent()) && isOpen(name)).toList();
  }

  private static List<RecordedTask> membersIn(List<RecordedTask> tasks, String batch) {
    return tasks.stream().filter(task -> batch.equals(task.getBatch())).toList();
  }

  @Override
  public synchronized List<RecordedEvent> events() {
    return List.copyOf(events);
  }

  @Override
  public synchronized List<RecordedTask> tasks() {
    return List.copyOf(tasks);
  }

  @Override
  public synchronized void clear() {
    events.clear();
    tasks.clear();
    canceled.clear();
    uniqueKeys.clear();
    batches.clear();
    canceledBatches.clear();
  }

  private static Optional<RecordedTask> newest(
      List<RecordedTask> tasks, Predicate<RecordedTask> matches) {
    return tasks.stream().filter(matches).reduce((earlier, later) -> later);
  }

  private static TaskStatus waiting(RecordedTask task) {
    Instant due = task.getAvailableAt();
    boolean later = due != null && due.isAfter(Instant.now());
    return status(task, later ? TaskStatus.State.SCHEDULED : TaskStatus.State.QUEUED);
  }

  private static TaskStatus status(RecordedTask task, TaskStatus.State state) {
    return new TaskStatus(task.getId(), state, 0, task.getAvailableAt(), null, null);
  }

  private static boolean holdsKey(RecordedTask task, Row<Task> row) {
    return task.getType().equals(row.message().getType()) && row.key().equals(task.getUniqueKey());
  }

  private RecordedTask recorded(Row<Task> row) {
    return recorded(row, row.message().isOnce(), row.batch(), row.memberKey());
  }

  private RecordedTask recorded(
      Row<Task> row, boolean once, @Nullable String batch, @Nullable String memberKey) {
    Task task = row.message();
    return new RecordedTask(
        fields(row), row.key(), once, task.getGroup(), task.getPriority(), batch, memberKey);
  }

  private RecordedMessage.Fields fields(Row<?> row) {
    Instant availableAt = row.delayMicros() > 0
        ? Instant.now().plus(row.delayMicros(), ChronoUnit.MICROS)
        : row.availableAt();
    byte[] payload = row.payload() == null ? null : row.payload().clone();
    return new RecordedMessage.Fields(
        row.id(), row.message().getType(), payload, row.contentType(), row.headers(), availableAt,
        codec);
  }
}
