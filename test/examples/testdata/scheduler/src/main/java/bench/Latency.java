package bench;

import com.github.kagkarlsson.scheduler.Scheduler;
import com.github.kagkarlsson.scheduler.task.TaskInstance;
import com.github.kagkarlsson.scheduler.task.helper.Tasks;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import org.springframework.context.annotation.Profile;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Measures the time from the return of a commit to the start of its task's handler. */
@RestController
@Profile("latency")
class Latency {
  private final Map<String, CompletableFuture<Long>> starts = new ConcurrentHashMap<>();
  private final Outbox outbox;
  private final TransactionTemplate transactions;
  private final Scheduler scheduler;

  Latency(Outbox outbox, TransactionTemplate transactions, DataSource database) {
    this.outbox = outbox;
    this.transactions = transactions;
    var timed = Tasks.oneTime("Timed").execute((task, context) -> started(task.getId()));
    scheduler = Scheduler.create(database, timed)
        .pollUsingLockAndFetch(1.0, 4.0)
        .enableImmediateExecution()
        .build();
    scheduler.start();
  }

  @TaskHandler("Timed")
  void run(TaskContext task) {
    started(task.aggregateId());
  }

  private void started(String id) {
    starts.get(id).complete(System.nanoTime());
  }

  /** Commits tasks at even intervals, and returns their latencies in milliseconds. */
  @GetMapping("/latency")
  List<Double> measure(String side, int tasks, int rate) throws InterruptedException {
    var latencies = new ArrayList<CompletableFuture<Double>>();
    long began = System.nanoTime();
    for (int i = 0; i < tasks; i++) {
      TimeUnit.NANOSECONDS.sleep(began + i * 1_000_000_000L / rate - System.nanoTime());
      String id = UUID.randomUUID().toString();
      starts.put(id, new CompletableFuture<Long>().orTimeout(1, TimeUnit.MINUTES));
      commit(side, id);
      long committed = System.nanoTime();
      latencies.add(starts.get(id).thenApply(start -> (start - committed) / 1e6));
    }
    return latencies.stream().map(CompletableFuture::join).toList();
  }

  private void commit(String side, String id) {
    if (side.equals("outrider")) {
      transactions.executeWithoutResult(tx -> outbox.enqueue(Task.of("Timed", null).unique(id)));
    } else { // in auto-commit mode, so that its wake-up follows the commit
      scheduler.scheduleIfNotExists(new TaskInstance<Void>("Timed", id), Instant.now());
    }
  }
}
