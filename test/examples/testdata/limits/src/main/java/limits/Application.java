package limits;

import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import dev.outrider.task.TaskOutcome;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Calls the limited API at API_URL, and reports the cost of each call. */
@SpringBootApplication(proxyBeanMethods = false)
public class Application {
  private final URI api = URI.create(System.getenv("API_URL"));

  /** Starts the application, and then creates the file READY. */
  public static void main(String[] args) throws IOException {
    SpringApplication.run(Application.class, args);
    Files.createFile(Path.of(System.getenv("READY")));
  }

  @TaskHandler("Classify")
  TaskOutcome classify(String customer, TaskContext task) throws IOException {
    var call = (HttpURLConnection) api.toURL().openConnection();
    call.setRequestMethod("POST");
    call.setRequestProperty("Idempotency-Key", task.id());
    call.setRequestProperty("Customer", customer);
    if (call.getResponseCode() == 429) {
      return TaskOutcome.holdType("refused").retryAfter(call.getHeaderField("Retry-After"));
    }
    String tokens = call.getHeaderField("Tokens-Used");
    if (tokens != null) {
      task.reportCost(Double.parseDouble(tokens));
    }
    return TaskOutcome.complete();
  }
}
