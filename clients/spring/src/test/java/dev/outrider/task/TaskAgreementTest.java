package dev.outrider.task;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.fasterxml.jackson.databind.JsonNode;
import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.json.PayloadCodecs;
import java.time.Instant;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.WebApplicationContextRunner;
import org.springframework.context.ApplicationContext;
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
      ApplicationContext context, String method, String signedFormat) throws Exception {
    var request = new MockHttpServletRequest(method, "/outrider/tasks");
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

  @Test
  void tasksWaitIfThereIsNoHandlerAtAll() {
    runner.run(context ->
        assertThat(send(context, "POST", "outrider-task\n1\n%d\n\n\n\n").getStatus())
            .isEqualTo(503));
  }

  @Test
  void logsTheContextPath() {
    var logger = (Logger) LoggerFactory.getLogger(TaskEndpoint.class);
    var log = new ListAppender<ILoggingEvent>();
    Level level = logger.getLevel();
    log.start();
    logger.addAppender(log);
    logger.setLevel(Level.INFO);
    try {
      runner
          .withInitializer(context ->
              ((MockServletContext) context.getServletContext()).setContextPath("/api"))
          .run(context -> assertThat(log.list)
              .extracting(ILoggingEvent::getMessage)
              .contains("Serving the task types [] at /api/outrider/tasks"));
    } finally {
      logger.setLevel(level);
      logger.detachAppender(log);
    }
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
