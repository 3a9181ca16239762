package dev.outrider.task;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.json.PayloadCodecs;
import java.io.File;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.TimeZone;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.WebApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.mock.web.MockFilterChain;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.mock.web.MockHttpServletResponse;
import org.springframework.mock.web.MockServletContext;

/** Tests what the endpoint reports about itself, and the deadline that it receives. */
class TaskAgreementTest {
  private final WebApplicationContextRunner runner = new WebApplicationContextRunner()
      .withBean(PayloadCodec.class, PayloadCodecs::standalone)
      .withPropertyValues("outrider.tasks.secrets=" + TaskEndpointTest.SECRET)
      .withConfiguration(AutoConfigurations.of(OutriderTaskAutoConfiguration.class));

  static class Handlers {
    @TaskHandler("Send, or not")
    void send() {}

    @TaskHandler("영수증")
    void receipt() {}
  }

  private static MockHttpServletResponse send(
      ApplicationContext context, String method, String signedFormat, String... headers) throws Exception {
    var request = new MockHttpServletRequest(method, "/outrider/tasks");
    for (int i = 0; i < headers.length; i += 2) {
      request.addHeader(headers[i], headers[i + 1]);
    }
    long now = Instant.now().getEpochSecond();
    request.addHeader("Webhook-Id", "1");
    request.addHeader("Webhook-Timestamp", Long.toString(now));
    request.addHeader("Outrider-Signature", TaskEndpointTest.sign(signedFormat.formatted(now)));
    var response = new MockHttpServletResponse();
    context.getBean(TaskEndpoint.class).doFilter(request, response, new MockFilterChain());
    return response;
  }

  @Test
  void answersProbes() throws Exception {
    for (JsonNode vector : TaskEndpointTest.vectors("probes").toList()) {
      (vector.get("types").isEmpty() ? runner : runner.withBean(Handlers.class)).run(context -> {
        var accepted = send(context, "OPTIONS", "outrider-probe\n1\n%d\n");
        assertThat(accepted.getStatus()).isEqualTo(200);
        assertThat(accepted.getHeader("Outrider-Probe")).isEqualTo("1");
        assertThat(accepted.getContentAsString(UTF_8)).isEqualTo(vector.get("body").asText());

        var rejected = send(context, "OPTIONS", "other");
        assertThat(rejected.getStatus()).isEqualTo(401);
        assertThat(rejected.getHeader("Outrider-Probe")).isEqualTo("1");
      });
    }
  }

  static class Recurring {
    @TaskHandler(value = "영수증 \"1\"", cron = "${cron3:}", zone = "${zone3:}", every = "${every3:}")
    void quoted() {}

    @TaskHandler(value = "Y", cron = "${cronY:}", zone = "${zoneY:}", every = "${everyY:}")
    void second() {}

    @TaskHandler(value = "X", cron = "${cronX:}", zone = "${zoneX:}", every = "${everyX:}")
    void first() {}
  }

  @Test
  void reportsSchedules() throws Exception {
    for (JsonNode vector : TaskEndpointTest.vectors("schedules").toList()) {
      var properties = new HashMap<String, Object>();
      for (JsonNode handler : vector.get("handlers")) {
        String type = handler.get("type").asText().replaceFirst("영수증.*", "3");
        properties.put("cron" + type, handler.path("cron").asText());
        properties.put("zone" + type, handler.path("zone").asText());
        properties.put("every" + type, handler.has("everyMillis") ? handler.get("everyMillis") + "ms" : "");
      }
      runner.withBean(Recurring.class)
          .withInitializer(context -> context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("vector", properties)))
          .run(context -> {
            if (vector.has("refused") && !vector.has("offIfEmpty")) {
              assertThat(context).getFailure().hasMessageContaining("first has an invalid schedule");
              return;
            }
            var answer = send(context, "OPTIONS", "outrider-probe\n1\n%d\n", "Outrider-Probe", "schedules");
            assertThat(answer.getStatus()).isEqualTo(200);
            assertThat(answer.getHeader("Outrider-Probe")).isEqualTo("1");
            assertThat(answer.getContentType()).isEqualTo("application/json");
            assertThat(answer.getContentAsString(UTF_8)).isEqualTo(vector.has("offIfEmpty") ? "{\"schedules\":[]}" : vector.get("body").toString());
            assertThat(send(context, "OPTIONS", "other", "Outrider-Probe", "schedules").getStatus()).isEqualTo(401);
            assertThat(context.getBean(TaskHandlers.class).run(TaskContext.of("X")).isComplete()).isTrue();
          });
    }
  }

  record Cancelable(ApplicationContext context) {
    int cancel(String purpose) throws Exception {
      return send(context, "OPTIONS", purpose + "\n1\n%d\n", "Outrider-Cancel", "1").getStatus();
    }

    @TaskHandler
    TaskOutcome run(TaskContext task) throws Exception {
      TaskContext copy = task.withAggregateId("copy");
      return TaskOutcome.complete(
          cancel("outrider-probe") + " " + task.isCanceled() + " " + cancel("outrider-cancel") + " " + copy.isCanceled());
    }
  }

  @Test
  void signalsTheRunningHandler() {
    runner.withBean(Cancelable.class).run(context -> {
      for (int attempt = 0; attempt < 2; attempt++) {
        assertThat(send(context, "POST", "outrider-task\n1\n%d\n\n\n\n").getContentAsString()).isEqualTo("401 false 204 true");
        assertThat(context.getBean(Cancelable.class).cancel("outrider-cancel")).isEqualTo(404);
      }
    });
  }

  @Test
  void tasksWaitIfThereIsNoHandlerAtAll() {
    runner.run(context ->
        assertThat(send(context, "POST", "outrider-task\n1\n%d\n\n\n\n").getStatus())
            .isEqualTo(503));
  }

  private static List<String> logOf(Class<?> source, Runnable action) {
    var logger = (Logger) LoggerFactory.getLogger(source);
    var log = new ListAppender<ILoggingEvent>();
    Level level = logger.getLevel();
    log.start();
    logger.addAppender(log);
    logger.setLevel(Level.INFO);
    try {
      action.run();
    } finally {
      logger.setLevel(level);
      logger.detachAppender(log);
    }
    return log.list.stream().map(ILoggingEvent::getMessage).toList();
  }

  @Test
  void logsTheContextPath() {
    var inContext = runner.withInitializer(context ->
        ((MockServletContext) context.getServletContext()).setContextPath("/api"));
    assertThat(logOf(TaskEndpoint.class, () -> inContext.run(context -> assertThat(context).hasNotFailed())))
        .contains("Serving the task types [] at /api/outrider/tasks");
  }

  private List<String> startupLog(String jvmZone, String... properties) {
    TimeZone before = TimeZone.getDefault();
    TimeZone.setDefault(TimeZone.getTimeZone(jvmZone));
    try {
      return logOf(TaskHandlers.class, () -> runner.withBean(Recurring.class).withPropertyValues(properties)
          .run(context -> assertThat(context).hasNotFailed()));
    } finally {
      TimeZone.setDefault(before);
    }
  }

  @Test
  void warnsOnceIfCronIsNotInTheZoneOfTheJvm() {
    assertThat(startupLog("Asia/Seoul", "cronX=0 0 3 * * *", "cronY=@daily", "every3=5m"))
        .singleElement().asString().contains("[X, Y] are in UTC", "Asia/Seoul");
    assertThat(startupLog("Europe/London", "cronX=0 0 3 * * *")).hasSize(1);
    assertThat(startupLog("Etc/UTC", "cronX=0 0 3 * * *")).isEmpty();
    assertThat(startupLog("Asia/Seoul", "cronX=0 0 3 * * *", "zoneX=UTC", "cronY=-")).isEmpty();
  }

  static class Attempts {
    @TaskHandler
    TaskOutcome run(TaskContext task) {
      return TaskOutcome.complete(task.maxAttempts().orElse(0) + " " + task.isLastAttempt());
    }
  }

  @Test
  void knowsTheLastAttempt() {
    runner.withBean(Attempts.class).run(context -> {
      for (JsonNode vector : TaskEndpointTest.vectors("attempts").toList()) {
        int attempt = vector.get("attempt").asInt();
        int limit = vector.path("maxAttempts").asInt();
        String expected = limit + " " + vector.get("last");
        var response = send(context, "POST", "outrider-task\n1\n%d\n\n\n\n", "Outrider-Attempt", Integer.toString(attempt),
            vector.has("header") ? "outrider-max-attempts" : "Other", vector.path("header").asText());
        assertThat(response.getContentAsString()).isEqualTo(expected);
        assertThat(context.getBean(TaskHandlers.class).run(TaskContext.of("").withAttempt(attempt, limit)).message()).isEqualTo(expected);
      }
    });
  }

  record Reporting(JsonNode vector) {
    @TaskHandler
    TaskOutcome run(TaskContext task) {
      vector.get("reports").forEach(report -> task.reportCost(numberOf(report)));
      return switch (vector.get("outcome").asText()) {
        case "complete" -> TaskOutcome.complete();
        case "result" -> TaskOutcome.complete("done");
        case "retry" -> TaskOutcome.retry("no");
        case "defer" -> TaskOutcome.defer("no");
        case "snooze" -> TaskOutcome.snooze("no");
        case "holdType" -> TaskOutcome.holdType("no");
        case "fail" -> throw TaskException.fail("no");
        default -> throw new IllegalStateException("no");
      };
    }

    /** Returns null for the booleans and strings that the compiler would refuse. */
    private static Number numberOf(JsonNode report) {
      if (report.has("float")) {
        return Float.valueOf(report.get("float").asText());
      }
      if (report.has("integer")) {
        return new BigInteger(report.get("integer").asText());
      }
      return report.has("decimal") ? new BigDecimal(report.get("decimal").asText()) : report.numberValue();
    }
  }

  @Test
  void sendsTheReportedCost() throws Exception {
    JsonNode costs = new ObjectMapper().readTree(new File("../testdata/costs.json"));
    assertThat(costs.get("reports")).isNotEmpty();
    for (JsonNode vector : costs.get("reports")) {
      runner.withBean(Reporting.class, () -> new Reporting(vector)).run(context -> {
        Double expected = vector.get("cost").isNull() ? null : vector.get("cost").asDouble();
        var response = send(context, "POST", "outrider-task\n1\n%d\n\n\n\n");
        String header = response.getHeader("Outrider-Cost");
        assertThat(response.getStatus()).as("%s", vector).isEqualTo(vector.get("status").asInt());
        assertThat(header == null ? null : Double.valueOf(header)).as("%s", vector).isEqualTo(expected);
        assertThat(header == null || header.matches(costs.get("pattern").asText())).as(header).isTrue();

        TaskContext task = TaskContext.of("");
        List<String> log = logOf(TaskContext.class, () -> context.getBean(TaskHandlers.class).run(task));
        assertThat(log).as("%s", vector).hasSize(vector.get("ignored").asInt());
        assertThat(task.reportedCost()).isEqualTo(expected == null ? OptionalDouble.empty() : OptionalDouble.of(expected));
      });
    }
  }

  @Test
  void namesTheTimeoutIfAHandlerEndsAfterItsDeadline() {
    List<String> log = logOf(TaskEndpoint.class, () -> runner.withBean(Attempts.class).run(context -> {
      for (long deadline : new long[] {1000, Instant.now().plusSeconds(3600).toEpochMilli()}) {
        assertThat(send(context, "POST", "outrider-task\n1\n%d\n\n\n\n", "Outrider-Deadline", Long.toString(deadline)).getStatus()).isEqualTo(200);
      }
    }));
    assertThat(log).filteredOn(line -> line.contains("deadline"))
        .singleElement().asString().contains("1970-01-01T00:00:01Z", "outrider.worker.timeout");
  }

  @Test
  void readsTheDeadline() throws Exception {
    for (JsonNode vector : TaskEndpointTest.vectors("deadlines").toList()) {
      Map<String, String> headers =
          vector.has("header") ? Map.of("outrider-deadline", vector.get("header").asText()) : Map.of();
      assertThat(new TaskContext("1", "T", "", 1, headers).deadline().map(Instant::toString).orElse(null))
          .isEqualTo(vector.path("deadline").textValue());
    }
  }
}
