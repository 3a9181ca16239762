package bench;

import com.github.kagkarlsson.scheduler.Scheduler;
import com.github.kagkarlsson.scheduler.task.helper.Tasks;
import dev.outrider.task.TaskHandler;
import java.time.Duration;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;

/** Runs tasks with Outrider and with db-scheduler, each with the same number of threads. */
@SpringBootApplication
public class Application {
  @Value("${handler-millis}")
  private long handlerMillis;

  /** Starts the application. */
  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }

  @TaskHandler("Job")
  void run() {
    if (handlerMillis == 0) {
      return;
    }
    try {
      Thread.sleep(handlerMillis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  @Bean(initMethod = "start", destroyMethod = "stop")
  @Profile("!latency")
  Scheduler scheduler(DataSource database, @Value("${outrider.worker.concurrency}") int threads) {
    return Scheduler.create(database, Tasks.oneTime("Job").execute((task, context) -> run()))
        .threads(threads)
        .pollUsingLockAndFetch(1.0, 4.0)
        .pollingInterval(Duration.ofMillis(100))
        .build();
  }
}
