package dev.outrider.jdbc;

import dev.outrider.Event;
import dev.outrider.Outbox;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.json.Jackson2Codec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Compares the outbox with a hand-written INSERT. Both serialize the payload. See {@code run bench}. */
class EnqueueBenchmark {
  record OrderPlaced(long orderId, String customer, int total) {}

  private static final int PAIRS = Integer.getInteger("pairs", 21);
  private static final int ROWS = Integer.getInteger("rows", 2_000);
  private static final int BATCH = 100;
  private static final String INSERT = "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ";

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void compare(Server server) {
    try (var db = TestDatabase.empty(server)) {
      db.migrate();
      var codec = new Jackson2Codec();
      Outbox outbox = new JdbcOutbox(new Database(db.dataSource(), null), codec);
      JdbcTemplate jdbc = db.jdbc();
      var manager = new JdbcTransactionManager(db.dataSource());
      manager.addListener(new TransactionGuard()); // as the auto-configuration does
      var transactions = new TransactionTemplate(manager);
      var order = new OrderPlaced(42, "c".repeat(200), 7);
      report(server + ", 1 event per transaction", transactions, ROWS,
          () -> jdbc.update(INSERT + "(?, ?, ?, ?)", "order", "42", "OrderPlaced", codec.encode(order)),
          () -> outbox.publish("order", 42, order));

      String batch = INSERT + String.join(", ", Collections.nCopies(BATCH, "(?, ?, ?, ?)"));
      report(server + ", " + BATCH + " events per transaction", transactions, Math.max(1, ROWS / 20), () -> {
        var arguments = new ArrayList<Object>();
        for (int i = 0; i < BATCH; i++) {
          arguments.addAll(List.of("order", "42", "OrderPlaced", codec.encode(order)));
        }
        jdbc.update(batch, arguments.toArray());
      }, () -> outbox.publishAll(Collections.nCopies(BATCH, Event.of("order", 42, order))));
    }
  }

  private static void report(String name, TransactionTemplate transactions, int count, Runnable plain, Runnable client) {
    double[] ratios = new double[PAIRS];
    for (int pair = -PAIRS / 4 - 1; pair < PAIRS; pair++) { // negative pairs warm up the JIT compiler
      boolean plainFirst = pair % 2 == 0;
      double first = nanos(transactions, count, plainFirst ? plain : client);
      double second = nanos(transactions, count, plainFirst ? client : plain);
      ratios[Math.max(pair, 0)] = plainFirst ? first / second : second / first;
    }
    Arrays.sort(ratios);
    System.out.printf("spring, %s: %.2f of the hand-written rate (median of %d pairs, %.2f to %.2f)%n",
        name, ratios[PAIRS / 2], PAIRS, ratios[0], ratios[PAIRS - 1]);
  }

  private static long nanos(TransactionTemplate transactions, int count, Runnable insert) {
    long start = System.nanoTime();
    for (int i = 0; i < count; i++) {
      transactions.executeWithoutResult(status -> insert.run());
    }
    return System.nanoTime() - start;
  }
}
