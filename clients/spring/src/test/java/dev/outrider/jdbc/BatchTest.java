package dev.outrider.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.Batch;
import dev.outrider.BatchException;
import dev.outrider.BatchStatus;
import dev.outrider.BatchStatus.State;
import dev.outrider.InvalidMessageException;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.json.Jackson2Codec;
import dev.outrider.test.DatabaseMessages;
import dev.outrider.test.InMemoryOutbox;
import dev.outrider.test.RecordedMessages;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.transaction.IllegalTransactionStateException;

class BatchTest {
  private static final String NAME = "upload 김 🎉";
  private static final UUID THEN = UUID.randomUUID();
  private static final Batch UPLOAD = Batch.named(NAME).then(Task.of("Summarize", "{}").id(THEN).header("a", "b").group("acme").priority(3));

  private static Task chunk(Object key) {
    return Task.of("Chunk", null).memberKey(key);
  }

  @Test
  void theFakeFollowsTheRules() {
    var outbox = new InMemoryOutbox();
    checkRules(outbox, outbox);
    assertThat(outbox.taskAfter(NAME).orElseThrow().getType()).isEqualTo("Summarize");
    assertThat(outbox.findBatch("child").orElseThrow().state()).isEqualTo(State.CANCELED);
  }

  @ParameterizedTest
  @EnumSource
  void theDatabaseFollowsTheRules(Server server) {
    TestDatabase db = TestDatabase.shared(server);
    rolledBack(db, outbox -> checkRules(outbox, new DatabaseMessages(new Database(db.dataSource(), null), new Jackson2Codec())));
  }

  private static void checkRules(Outbox outbox, RecordedMessages recorded) {
    assertThat(outbox.findBatch(NAME)).isEmpty();
    assertThat(outbox.cancelBatch(NAME)).isFalse();
    assertThatThrownBy(() -> outbox.addToBatch(NAME, List.of(chunk(1)))).isInstanceOf(BatchException.Closed.class);
    assertThat(outbox.enqueueBatch(UPLOAD, List.of(chunk("é"), chunk("é"), Task.of("Chunk", null).unique("u")))).isEqualTo(2);
    assertThatThrownBy(() -> outbox.enqueueBatch(UPLOAD, List.of(chunk(9)))).isInstanceOf(BatchException.Exists.class);
    outbox.replace(Task.of("Chunk", "{}").unique("u"));
    assertThat(recorded.tasks()).map(task -> task.getBatch() + "/" + task.getMemberKey()).containsExactly(NAME + "/é", NAME + "/null");

    List<Task> many = IntStream.range(0, 600).mapToObj(i -> chunk(i).unique("chunk " + i)).toList();
    assertThat(outbox.addToBatch(NAME, many.subList(0, 550))).isEqualTo(550);
    assertThat(outbox.addToBatch(NAME, many)).isEqualTo(50);
    assertThat(outbox.addToBatch(NAME, List.of(chunk("é")))).isZero();
    assertThat(outbox.enqueueBatch(Batch.named("child").then(Task.of("Merge", null)).parent(NAME), List.of())).isZero();
    assertThat(outbox.findBatch(NAME)).hasValue(new BatchStatus(State.OPEN, 603, 0, 0, 0, 0, THEN));
    assertThat(outbox.findTask(THEN)).isEmpty();
    assertThatThrownBy(() -> outbox.addToBatch(NAME, List.of(chunk("other").unique("u")))).isInstanceOf(BatchException.UniqueTaken.class);

    assertThat(outbox.cancelBatch(NAME)).isTrue();
    assertThat(outbox.cancelBatch(NAME)).isFalse();
    assertThat(outbox.addToBatch(NAME, List.of(chunk("late")))).isZero();
    assertThat(outbox.enqueueBatch(Batch.named("late").then(Task.of("Merge", null)).parent(NAME), List.of(chunk(1)))).isZero();
    assertThat(outbox.findBatch("late")).isEmpty();
    assertThat(outbox.findBatch(NAME)).hasValue(new BatchStatus(State.CANCELED, 0, 0, 0, 0, 603, THEN));
  }

  @ParameterizedTest
  @EnumSource
  void taskThatIsBeingCanceledAbsorbsNothing(Server server) {
    TestDatabase db = TestDatabase.shared(server);
    rolledBack(db, outbox -> {
      outbox.enqueueAll(exports(0, "s", "l"));
      db.jdbc().update("update outbox_tasks set status = 'RUNNING', claimed_by = 'w' where task_type = 'Export'");
      outbox.enqueueBatch(Batch.named("first"), exports(0, "a", "r", "m"));
      outbox.stopTaskByKey("Export", "s");
      outbox.cancelBatch("first");
      assertThat(outbox.enqueueAll(exports(1, "s", "l", "a"))).isEqualTo(2);
      assertThat(outbox.replace(exports(1, "r").getFirst())).isTrue();
      assertThat(outbox.enqueueBatch(Batch.named("second"), exports(1, "m"))).isEqualTo(1);
      String stored = "select concat_ws(' ', unique_key, priority, claimed_by, batch) from outbox_tasks where task_type = 'Export' order by 1";
      assertThat(db.jdbc().queryForList(stored, String.class)).containsExactly("a 1", "l 0 w", "m 1 second", "r 1", "s 1 w++");
    });
  }

  private static List<Task> exports(int priority, String... keys) {
    return Stream.of(keys).map(key -> Task.of("Export", null).unique(key).priority(priority)).toList();
  }

  @ParameterizedTest
  @EnumSource
  void completedBatchRefusesMembersAndStopsItsTask(Server server) {
    TestDatabase db = TestDatabase.shared(server);
    rolledBack(db, outbox -> {
      outbox.enqueueBatch(UPLOAD, List.of());
      db.jdbc().update("update outbox_task_batches set status = 'COMPLETED', ended_at = 1 where name = ?", NAME);
      outbox.enqueue(UPLOAD.getThen());
      assertThatThrownBy(() -> outbox.addToBatch(NAME, List.of(chunk(1)))).isInstanceOf(BatchException.Closed.class);
      assertThat(outbox.cancelBatch(NAME)).isTrue();
      assertThat(outbox.findTask(THEN)).map(TaskStatus::state).hasValue(TaskStatus.State.CANCELED);
    });
  }

  @ParameterizedTest
  @EnumSource
  void transactionCommitsAfterReusingName(Server server) {
    try (var db = TestDatabase.empty(server)) {
      db.migrate("--set", "tasks");
      Outbox outbox = outbox(db);
      assertThatThrownBy(() -> outbox.enqueueBatch(UPLOAD, List.of())).isInstanceOf(IllegalTransactionStateException.class);
      db.transactions().execute(status -> outbox.enqueueBatch(UPLOAD, List.of(chunk(1))));
      db.transactions().executeWithoutResult(status -> {
        assertThatThrownBy(() -> outbox.enqueueBatch(UPLOAD, List.of(chunk(2)))).isInstanceOf(BatchException.Exists.class);
        outbox.addToBatch(NAME, List.of(chunk(3)));
      });
      assertThat(outbox.findBatch(NAME).orElseThrow().total()).isEqualTo(2);
    }
  }

  @Test
  void refusesInvalidOptions() {
    var outbox = new InMemoryOutbox();
    Task task = Task.of("T", null);
    assertRefused("task 0: memberKey", () -> outbox.enqueue(chunk(1)));
    assertRefused("task 1: memberKey", () -> outbox.addToBatch(NAME, List.of(chunk(1), task)));
    assertRefused("batch: name", () -> outbox.findBatch("a "));
    assertRefused("batch: parent", () -> outbox.enqueueBatch(Batch.named("a").parent("b"), List.of()));
    assertRefused("the task that follows the batch: delay", () -> outbox.enqueueBatch(UPLOAD.then(task.delay(Duration.ofDays(1))), List.of()));
  }

  private static void assertRefused(String message, Runnable call) {
    assertThatThrownBy(call::run).isInstanceOf(InvalidMessageException.class).hasMessageStartingWith(message);
  }

  private static void rolledBack(TestDatabase db, Consumer<Outbox> test) {
    db.transactions().executeWithoutResult(transaction -> {
      transaction.setRollbackOnly();
      test.accept(outbox(db));
    });
  }

  private static Outbox outbox(TestDatabase db) {
    return new JdbcOutbox(new Database(db.dataSource(), null), new Jackson2Codec());
  }
}
