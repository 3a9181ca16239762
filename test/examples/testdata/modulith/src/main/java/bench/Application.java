package bench;

import dev.outrider.Outbox;
import java.util.ArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Publishes events through Outrider or Spring Modulith, each in a transaction of its own. */
@SpringBootApplication
@RestController
public class Application {
  /** Has a permit for each call of a listener. */
  static final Semaphore CALLS = new Semaphore(0);

  /** The event of both sides. */
  public record OrderPlaced(long id) {}

  private final Outbox outbox;
  private final ApplicationEventPublisher modulith;
  private final TransactionTemplate transactions;

  Application(Outbox outbox, ApplicationEventPublisher modulith, TransactionTemplate transactions) {
    this.outbox = outbox;
    this.modulith = modulith;
    this.transactions = transactions;
  }

  /** Starts the application. */
  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }

  /** Returns the events per second, from the first transaction to the last call of a listener. */
  @GetMapping("/rate")
  double measure(String side, int events, int publishers, int listeners) throws Exception {
    CALLS.drainPermits();
    long began = System.nanoTime();
    try (ExecutorService threads = Executors.newFixedThreadPool(publishers)) {
      var commits = new ArrayList<Future<?>>();
      for (int id = 0; id < events; id++) {
        var event = new OrderPlaced(id);
        commits.add(threads.submit(() -> commit(side, event)));
      }
      for (Future<?> commit : commits) {
        commit.get();
      }
    }
    if (!CALLS.tryAcquire(events * listeners, 5, TimeUnit.MINUTES)) {
      throw new TimeoutException("the listeners have not received all events");
    }
    return events * 1e9 / (System.nanoTime() - began);
  }

  private void commit(String side, OrderPlaced event) {
    transactions.executeWithoutResult(transaction -> {
      if (side.equals("outrider")) {
        outbox.publish("order", event.id(), event);
      } else {
        modulith.publishEvent(event);
      }
    });
  }
}
