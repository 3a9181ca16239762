package dev.outrider.inbox;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.jdbc.Database;
import java.io.File;
import java.io.IOException;
import java.util.Collections;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.dao.ConcurrencyFailureException;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.UnexpectedRollbackException;

class InboxTest {
  private final String id = UUID.randomUUID().toString();

  private static Inbox inbox(TestDatabase database) {
    return new Inbox(new Database(database.dataSource(), null));
  }

  private static boolean deliver(TestDatabase database, String consumer, String id, Runnable work) {
    return database.transactions().execute(status -> inbox(database).once(consumer, id, work));
  }

  private static Stream<JsonNode> vectors(String list) throws IOException {
    JsonNode cases = new ObjectMapper().readTree(new File("../testdata/inbox.json")).get(list);
    assertThat(cases).isNotEmpty();
    return cases.valueStream();
  }

  private static String text(JsonNode value) {
    if (value.has("invalidUnicode")) {
      return String.valueOf(Character.MIN_HIGH_SURROGATE);
    }
    return value.isTextual()
        ? value.asText()
        : value.get("repeat").asText().repeat(value.get("count").asInt());
  }

  @TestFactory
  Stream<DynamicTest> statements() throws IOException {
    return vectors("statements").map(vector -> dynamicTest(vector.get("name").asText(), () -> {
      var server = Server.valueOf(vector.at("/config/dialect").asText().toUpperCase(Locale.ROOT));
      String schema = vector.at("/config/schema").textValue();
      var inbox = new Inbox(new Database(TestDatabase.shared(server).dataSource(), schema));
      assertThat(inbox.insertSql())
          .isEqualTo(vector.get("insert").asText().replaceAll("\\$.", "?"));
      assertThat(inbox.forgetSql())
          .isEqualTo(vector.get("forget").asText().replaceAll("\\$.", "?"));
    }));
  }

  @TestFactory
  Stream<DynamicTest> limits() throws IOException {
    return vectors("cases").map(vector -> dynamicTest(vector.get("name").asText(), () -> {
      String consumer = text(vector.get("consumer"));
      String eventId = text(vector.get("eventId"));
      for (Server server : Server.values()) {
        var database = TestDatabase.shared(server);
        if (vector.get("refused").isNull()) {
          assertThat(deliver(database, consumer, eventId, () -> {})).isTrue();
          assertThat(deliver(database, consumer, eventId, () -> {})).isFalse();
        } else {
          assertThatIllegalArgumentException()
              .isThrownBy(() -> deliver(database, consumer, eventId, () -> {}))
              .withMessageContaining(vector.get("refused").asText());
        }
      }
    }));
  }

  @ParameterizedTest
  @EnumSource
  void separatesConsumersAndForgets(Server server) {
    var database = TestDatabase.shared(server);
    assertThat(deliver(database, "billing", id, () -> {})).isTrue();
    assertThat(deliver(database, "Billing", id, () -> {})).isTrue();
    database.transactions().executeWithoutResult(status -> inbox(database).forget("billing", id));
    assertThat(deliver(database, "billing", id, () -> {})).isTrue();
    assertThat(deliver(database, "Billing", id, () -> {})).isFalse();
  }

  @ParameterizedTest
  @EnumSource
  void failedWorkDoesNotCountEvenIfTheCallerCommits(Server server) {
    var database = TestDatabase.shared(server);
    var failure = new AssertionError();
    database.transactions().executeWithoutResult(status ->
        assertThatThrownBy(() -> inbox(database).once("billing", id, () -> {
          throw failure;
        })).isSameAs(failure));
    assertThat(deliver(database, "billing", id, () -> {})).isTrue();
  }

  @ParameterizedTest
  @EnumSource(names = "POSTGRES")
  void preventsTheCommitIfTheEntryCannotBeRemoved(Server server) {
    var database = TestDatabase.shared(server);
    assertThatThrownBy(() -> database.transactions().executeWithoutResult(status ->
            assertThatThrownBy(() ->
                inbox(database).once("billing", id, () -> database.jdbc().execute("select 1/0")))))
        .isInstanceOf(UnexpectedRollbackException.class);
    assertThat(deliver(database, "billing", id, () -> {})).isTrue();
  }

  @ParameterizedTest
  @EnumSource(names = "POSTGRES")
  void reportsAnErrorThatTheWorkCaught(Server server) {
    var database = TestDatabase.shared(server);
    Runnable work = () -> assertThatThrownBy(() -> database.jdbc().execute("select 1/0")).hasMessageContaining("zero");
    assertThatThrownBy(() -> deliver(database, "billing", id, work)).hasMessageContaining("aborted");
    assertThat(deliver(database, "billing", id, () -> {})).isTrue();
  }

  @ParameterizedTest
  @EnumSource(names = {"MYSQL", "MARIADB"})
  void deadlockKeepsTheRecordOfAnotherDelivery(Server server) {
    var database = TestDatabase.shared(server);
    var locked = new CompletableFuture<Void>();
    Runnable work = () -> {
      var other = CompletableFuture.runAsync(() -> database.transactions().executeWithoutResult(status -> {
        for (int i = 0; i < 20; i++) { // InnoDB rolls back the smaller transaction
          inbox(database).record("ballast" + i, id);
        }
        locked.complete(null);
        inbox(database).record("billing", id);
      }));
      CompletableFuture.anyOf(locked, other).join();
      assertThatThrownBy(() -> inbox(database).record("ballast0", id)).isInstanceOf(ConcurrencyFailureException.class);
      other.join();
      throw new IllegalStateException("does not name the deadlock as its cause");
    };
    assertThatThrownBy(() -> database.transactions().executeWithoutResult(status ->
            assertThatThrownBy(() -> inbox(database).once("billing", id, work)).isInstanceOf(IllegalStateException.class)))
        .isInstanceOf(UnexpectedRollbackException.class);
    assertThat(deliver(database, "billing", id, () -> {})).isFalse();
  }

  @ParameterizedTest
  @EnumSource
  void oneConcurrentDeliverySucceedsAfterTheFirstFails(Server server) throws Exception {
    var database = TestDatabase.shared(server);
    var runs = new AtomicInteger();
    var start = new CyclicBarrier(4);
    Callable<Boolean> delivery = () -> {
      start.await();
      while (true) {
        try {
          return deliver(database, "billing", id, () -> {
            if (runs.incrementAndGet() == 1) {
              throw new ConcurrencyFailureException("the first run fails");
            }
          });
        } catch (ConcurrencyFailureException expected) {
          // A broker would deliver the message again.
        }
      }
    };
    var threads = Executors.newCachedThreadPool();
    int handled = 0;
    for (var result : threads.invokeAll(Collections.nCopies(4, delivery))) {
      handled += result.get() ? 1 : 0;
    }
    threads.shutdown();
    assertThat(handled).isOne();
    assertThat(runs).hasValue(2);
  }

  @ParameterizedTest
  @EnumSource
  void explainsMissingTransactionAndTable(Server server) {
    try (var database = TestDatabase.empty(server)) {
      assertThatThrownBy(() -> inbox(database).once("billing", id, () -> {}))
          .isInstanceOf(IllegalTransactionStateException.class);
      assertThatThrownBy(() -> deliver(database, "billing", id, () -> {}))
          .hasMessageContaining("outrider migrate up --set inbox");
    }
  }
}
