package dev.outrider.test;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Batch;
import dev.outrider.BatchStatus;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.inbox.Idempotent;
import dev.outrider.task.OnTaskFailed;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskFailure;
import dev.outrider.task.TaskHandler;
import dev.outrider.task.TaskHandlers;
import dev.outrider.task.TaskOutcome;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** Runs the tasks that follow a batch or a failure with {@link Delivery}. It has the example of a batch in docs/guides/spring.md. */
@SpringBootTest(classes = FollowingTasksTest.Uploads.class, webEnvironment = SpringBootTest.WebEnvironment.NONE,
    properties = {"outrider.migrations.enabled=true", "outrider.destinations.out.to=out", "outrider.worker.retry-delay=1h", "outrider.worker.max-attempts=2"})
@AutoConfigureDelivery
@DirtiesContext
class FollowingTasksTest {
  static TestDatabase db;
  @Autowired Delivery delivery;
  @Autowired Outbox outbox;
  @Autowired Uploads uploads;
  @Autowired TransactionTemplate transaction;

  record Analyze(long upload, int page) {}

  record Summarize(long upload) {}

  record Summarized(int completed) {}

  record Charge(int amount) {}

  record Told(Charge charge, TaskFailure failure, int attempt) {}

  @EnableAutoConfiguration
  static class Uploads {
    @Autowired Outbox outbox;

    @Transactional
    void upload(long id, int pages) {
      List<Task> members = IntStream.range(0, pages).mapToObj(page -> Task.of(new Analyze(id, page))).toList();
      outbox.enqueueBatch(Batch.named("upload-" + id).then(Task.of(new Summarize(id))), members);
    }

    Optional<String> progress(long id) {
      return outbox.findBatch("upload-" + id).map(batch -> batch.completed() + " of " + batch.total());
    }

    @Transactional
    void cancel(long id) {
      outbox.cancelBatch("upload-" + id);
    }

    /** The first page adds another member, in each of its two attempts. */
    @TaskHandler
    @Transactional
    TaskOutcome analyze(Analyze page, TaskContext task) {
      if (page.page() == 0) {
        outbox.addToBatch(task.batch(), List.of(Task.of(new Analyze(page.upload(), -1)).memberKey("appendix")));
      }
      return task.attempt() == 1 ? TaskOutcome.retry("again") : TaskOutcome.complete();
    }

    @TaskHandler
    @Transactional
    void summarize(Summarize summary) {
      outbox.publish("upload", 1, new Summarized(outbox.findBatch("upload-" + summary.upload()).orElseThrow().completed()));
    }

    @TaskHandler
    TaskOutcome charge(Charge charge) {
      return charge.amount() == 0 ? TaskOutcome.fail("declined 김") : TaskOutcome.retry("down");
    }

    @OnTaskFailed
    @Transactional
    @Idempotent("failures")
    void failed(Charge charge, TaskFailure failure, TaskContext task) {
      outbox.publish("order", 1, new Told(charge, failure, task.attempt()));
      if (task.attempt() == 1) {
        throw new IllegalStateException("rolls back the event");
      }
    }
  }

  @DynamicPropertySource
  static void configure(DynamicPropertyRegistry registry) {
    db = TestDatabase.empty(TestDatabase.Server.MYSQL);
    db.register(registry);
    registry.add("outrider.embedded.binary", () -> TestDatabase.environment("OUTRIDER_BIN"));
  }

  @AfterAll
  static void dropDatabase() {
    db.close();
  }

  @Test
  void releasesTheTaskAfterAllMembers() {
    uploads.upload(1, 3);
    uploads.upload(2, 0);
    transaction.executeWithoutResult(status -> {
      uploads.upload(3, 3);
      uploads.cancel(3);
    });
    assertThat(delivery.await().events(Summarized.class)).containsExactlyInAnyOrder(new Summarized(4), new Summarized(0));
    assertThat(uploads.progress(1)).hasValue("4 of 4");
    assertThat(outbox.findBatch("upload-1").orElseThrow().state()).isEqualTo(BatchStatus.State.COMPLETED);
    assertThat(outbox.findBatch("upload-3").orElseThrow().canceled()).isEqualTo(3);
  }

  @Test
  void runsTheFailureHandlerInItsTransaction() {
    UUID id = UUID.randomUUID();
    transaction.executeWithoutResult(status -> {
      outbox.enqueueBatch(Batch.named("김 1").then(Task.of(new Summarize(9))), List.of(Task.of(new Charge(0)).id(id).unique(7).group("acme")));
      outbox.enqueue(Task.of(new Charge(1)));
      db.jdbc().update("insert into outbox_tasks (task_type, payload) values ('Charge', '[')");
    });
    List<Told> told = delivery.await().events(Told.class);
    assertThat(told).map(it -> it.charge() + " " + it.failure().mayHaveRun() + " " + it.attempt())
        .containsExactlyInAnyOrder("Charge[amount=0] false 2", "Charge[amount=1] true 2", "null false 2");
    assertThat(told).map(Told::failure).filteredOn(failure -> failure.id().equals(id.toString())).singleElement().satisfies(failure -> {
      assertThat(List.of(failure.key(), failure.group(), failure.batch(), failure.errorClass())).containsExactly("7", "acme", "김 1", "refused");
      assertThat(failure.error()).contains("declined 김");
    });
    assertThat(outbox.findBatch("김 1").orElseThrow()).extracting(BatchStatus::state, BatchStatus::failed).containsExactly(BatchStatus.State.OPEN, 1);
  }

  @Test
  void skipsTheDuplicateOfFailureTask(@Autowired TaskHandlers handlers) {
    TaskContext task = TaskContext.of("Charge").withAttempt(2, 2).withFailure(new TaskFailure("1", "", "", "", "timeout", "", true));
    handlers.run(task, new Charge(1));
    handlers.run(task, new Charge(1));
    assertThat(delivery.await().events(Told.class)).hasSize(1);
  }
}
