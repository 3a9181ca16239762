package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import com.fasterxml.jackson.databind.JsonNode;
import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.json.PayloadCodecs;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.sql.SQLException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.slf4j.LoggerFactory;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.event.ContextClosedEvent;

/** Tests which tasks the listener starts, and how it stops. */
class TaskListenerTest {
  private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  private final Handlers handlers = new Handlers();
  private final ApplicationContextRunner runner = new ApplicationContextRunner()
      .withConfiguration(AutoConfigurations.of(OutriderTaskAutoConfiguration.class, OutriderEmbeddedAutoConfiguration.class))
      .withBean(PayloadCodec.class, PayloadCodecs::standalone)
      .withBean(Handlers.class, () -> handlers)
      .withPropertyValues("outrider.tasks.listen=127.0.0.1:0", "outrider.tasks.secrets=" + TaskEndpointTest.SECRET,
          "outrider.tasks.shutdown-wait=0");
  private TaskListener listener;
  private URI url;

  static class Handlers {
    /** By task ID. A permit lets the handler return. */
    final Map<String, Semaphore> running = new ConcurrentHashMap<>();
    final Semaphore cleaningUp = new Semaphore(0);

    @TaskHandler("Quick")
    void quick() {}

    /** The task's ID selects the reaction to an interrupt. */
    @TaskHandler("Slow")
    TaskOutcome slow(TaskContext task) throws Exception {
      var mayEnd = new Semaphore(0);
      running.put(task.id(), mayEnd);
      try {
        mayEnd.acquire();
        return TaskOutcome.complete();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return switch (task.id()) {
          case "reports" -> {
            task.reportCost(40);
            throw e;
          }
          case "returns" -> TaskOutcome.complete("saved");
          case "translates" -> throw new SQLException("the connection is closed");
          case "returnsRetry" -> TaskOutcome.retry("later");
          case "retries" -> throw TaskException.retry("later", Duration.ofSeconds(1));
          case "defers" -> throw new IllegalStateException(TaskException.defer("later", Duration.ofSeconds(1)));
          case "fails" -> throw TaskException.fail("no");
          case "failsOfATimeout" -> throw (TaskException) TaskException.fail("no").initCause(new SocketTimeoutException());
          case "failsOfTheInterrupt" -> throw (TaskException) TaskException.fail("no").initCause(new IOException(e));
          case "ignores" -> {
            mayEnd.acquireUninterruptibly();
            yield TaskOutcome.complete();
          }
          case "cleansUp" -> {
            Thread.interrupted();
            cleaningUp.release();
            mayEnd.acquire();
            yield TaskOutcome.complete();
          }
          default -> throw e;
        };
      } finally {
        running.remove(task.id());
      }
    }
  }

  private interface Scenario {
    void run() throws Exception;
  }

  private void withListener(Scenario scenario, String... properties) {
    runner.withPropertyValues(properties).run(context -> {
      listener = context.getBean(TaskListener.class);
      url = URI.create("http://127.0.0.1:" + listener.port());
      var log = (Logger) LoggerFactory.getLogger(TaskEndpoint.class);
      Level level = log.getLevel();
      log.setLevel(Level.ERROR); // omits the stack traces of the failures
      try {
        scenario.run();
      } finally {
        handlers.running.values().forEach(Semaphore::release);
        until(handlers.running::isEmpty);
        log.setLevel(level);
      }
    });
  }

  private static void until(Callable<Boolean> condition) {
    await().atMost(Duration.ofMinutes(1)).pollInterval(Duration.ofMillis(10)).until(condition);
  }

  /** Returns the status of the response, followed by any Outrider-Refusal and Outrider-Cost. */
  private CompletableFuture<String> send(String type, String id, Map<String, String> headers) throws Exception {
    String time = Long.toString(Instant.now().getEpochSecond());
    var request = HttpRequest.newBuilder(url).timeout(Duration.ofMinutes(1)).POST(HttpRequest.BodyPublishers.ofString("{}"))
        .headers("Webhook-Id", id, "Webhook-Timestamp", time, "Outrider-Type", type)
        .header("Outrider-Signature", TaskEndpointTest.sign(String.join("\n", "outrider-task", id, time, type, "", "", "{}")));
    headers.forEach(request::header);
    return HTTP.sendAsync(request.build(), HttpResponse.BodyHandlers.discarding()).thenApply(response ->
        response.statusCode() + response.headers().firstValue("Outrider-Refusal").map(" "::concat).orElse("")
            + response.headers().firstValue("Outrider-Cost").map(" "::concat).orElse(""));
  }

  private String quick(String id) throws Exception {
    return send("Quick", id, Map.of()).get();
  }

  private CompletableFuture<String> start(String id, Map<String, String> headers) throws Exception {
    var response = send("Slow", id, headers);
    until(() -> handlers.running.containsKey(id) || response.isDone());
    assertThat(response).isNotDone();
    return response;
  }

  @TestFactory
  Stream<DynamicTest> overlaps() throws IOException {
    return TaskEndpointTest.vectors("overlaps").map(vector -> dynamicTest(vector.get("name").asText(), () -> withListener(() -> {
      var responses = new HashMap<String, CompletableFuture<String>>();
      for (JsonNode step : vector.get("steps")) {
        var headers = new HashMap<String, String>();
        Stream.of("unique", "deadline").filter(step::has).forEach(name -> headers.put("outrider-" + name, step.get(name).asText()));
        if (step.has("end")) {
          handlers.running.get(step.get("end").asText()).release();
          assertThat(responses.get(step.get("end").asText()).get()).isEqualTo("204");
        } else if (step.has("refused")) {
          assertThat(send("Quick", step.get("start").asText(), headers).get()).isEqualTo("429 running");
        } else {
          responses.put(step.get("start").asText(), start(step.get("start").asText(), headers));
        }
      }
    })));
  }

  @Test
  void refusesNewTasksWhileItWaitsForAHandler() {
    withListener(() -> {
      final var response = start("slow", Map.of());
      final var stopped = CompletableFuture.runAsync(listener::stop, work -> new Thread(work).start());
      until(() -> quick("new").equals("503"));
      assertThat(quick("slow")).isEqualTo("429 running");
      assertThat(stopped).isNotDone();
      handlers.running.get("slow").release();
      assertThat(response.get()).isEqualTo("204");
      assertThat(stopped).succeedsWithin(Duration.ofMinutes(1));
    }, "outrider.tasks.shutdown-wait=1h");
  }

  @Test
  void refusesNewTasksWhenTheContextBeginsToClose() {
    runner.withPropertyValues("outrider.tasks.shutdown-wait=1m").run(context -> {
      url = URI.create("http://127.0.0.1:" + context.getBean(TaskListener.class).port());
      final var response = start("slow", Map.of());
      context.publishEvent(new ContextClosedEvent(context.getSourceApplicationContext()));
      until(() -> quick("new").equals("503"));
      var closed = CompletableFuture.runAsync(context::close, work -> new Thread(work).start());
      assertThat(closed).as("the shutdown, while a handler runs").failsWithin(Duration.ofMillis(300));
      handlers.running.get("slow").release();
      assertThat(response.get()).isEqualTo("204");
      assertThat(closed).succeedsWithin(Duration.ofMinutes(1));
    });
  }

  @ParameterizedTest
  @CsvSource({"throws, 503 interrupted", "translates, 503 interrupted", "failsOfTheInterrupt, 503 interrupted", "returns, 200",
      "returnsRetry, 500", "retries, 500", "defers, 429", "fails, 422", "failsOfATimeout, 422", "reports, 503 interrupted 40.0"})
  void answersForAnInterruptedHandlerBeforeItCloses(String reaction, String expected) {
    withListener(() -> {
      var response = start(reaction, Map.of());
      listener.stop();
      assertThat(response.get()).isEqualTo(expected);
    });
  }

  @Test
  void stopsAlthoughAHandlerIgnoresTheInterrupt() {
    withListener(() -> {
      var response = start("ignores", Map.of());
      listener.stop();
      assertThat(response).failsWithin(Duration.ofMinutes(1)).withThrowableThat().withCauseInstanceOf(IOException.class);
      assertThat(handlers.running).containsKey("ignores");
    });
  }

  @Test
  void startsNoHandlerBetweenAnInterruptAndTheNextStart() {
    withListener(() -> {
      var response = start("throws", Map.of());
      listener.interruptHandlers();
      assertThat(List.of(response.get(), quick("late"))).containsOnly("503 interrupted");
      listener.start();
      assertThat(quick("late")).isEqualTo("204");
    });
  }

  /** The child asks for an interrupt once for each of its sources. */
  @Test
  void interruptsAHandlerOnlyOnce() {
    withListener(() -> {
      final var response = start("cleansUp", Map.of());
      listener.interruptHandlers();
      until(handlers.cleaningUp::tryAcquire);
      listener.interruptHandlers();
      handlers.running.get("cleansUp").release();
      assertThat(response.get()).isEqualTo("204");
    });
  }

  @Test
  void refusesANegativeWait() {
    runner.withPropertyValues("outrider.tasks.shutdown-wait=-1s").run(context ->
        assertThat(context).getFailure().rootCause().hasMessage("outrider.tasks.shutdown-wait must not be negative"));
  }
}
