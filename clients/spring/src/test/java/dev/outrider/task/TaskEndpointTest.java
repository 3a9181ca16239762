package dev.outrider.task;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.TestDatabase;
import dev.outrider.inbox.Idempotent;
import java.io.ByteArrayInputStream;
import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.annotation.Transactional;

/** Tests the endpoint on Tomcat, with Spring Security's default rules. */
@DirtiesContext
@SpringBootTest(
    webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT,
    properties = {
      "server.address=127.0.0.1",
      "spring.data.jpa.repositories.enabled=false",
      "outrider.tasks.secrets=" + TaskEndpointTest.SECRET,
      "spring.jpa.open-in-view=false",
      "outrider.tasks.max-body=2KB",
      "logging.level.dev.outrider.task.TaskEndpoint=error"
    })
class TaskEndpointTest {
  static final String SECRET = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
  private static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private static final Semaphore STARTED = new Semaphore(0);
  private static final Semaphore MAY_END = new Semaphore(0);
  private static TestDatabase database;

  @Value("http://127.0.0.1:${local.server.port}/outrider/tasks")
  private String url;

  @Autowired private TaskHandlers handlers;
  @Autowired private JdbcTemplate jdbc;

  @BeforeAll
  static void createTables() {
    database = TestDatabase.empty(TestDatabase.Server.POSTGRES);
    Runtime.getRuntime().addShutdownHook(new Thread(database::close));
    database.migrate("--set", "tasks");
    database.migrate("--set", "inbox");
    database.jdbc().execute("create table effects (value text)");
  }

  @DynamicPropertySource
  static void connect(DynamicPropertyRegistry registry) {
    database.register(registry);
  }

  @Configuration(proxyBeanMethods = false)
  @EnableAutoConfiguration
  @Import(Handlers.class)
  static class Application {}

  /** The description of a handler in responses.json. */
  record Script(String outcome, String result, String message, Long afterMillis, String retryAfter) {
    Script(String outcome, String result, String message, Long afterMillis) {
      this(outcome, result, message, afterMillis, null);
    }

    TaskOutcome play() throws IOException {
      Duration delay = afterMillis == null ? null : Duration.ofMillis(afterMillis);
      TaskOutcome chosen = switch (outcome) {
        case "complete" -> result == null ? TaskOutcome.complete() : TaskOutcome.complete(result);
        case "retry" -> TaskOutcome.retry(message, delay);
        case "defer" -> delay == null ? TaskOutcome.defer(message) : TaskOutcome.defer(message, delay);
        case "snooze" -> delay == null ? TaskOutcome.snooze(message) : TaskOutcome.snooze(message, delay);
        case "holdType" -> delay == null ? TaskOutcome.holdType(message) : TaskOutcome.holdType(message, delay);
        case "fail" -> TaskOutcome.fail(message);
        case "throw" -> throw TaskException.fail(message);
        case "wrap" -> throw new IllegalStateException(TaskException.defer(message, delay));
        default -> throw new IOException(message);
      };
      return chosen.retryAfter(retryAfter);
    }
  }

  static class Handlers {
    @Autowired private JdbcTemplate jdbc;

    private void write(String value) {
      jdbc.update("insert into effects values (?)", value);
    }

    @TaskHandler
    TaskOutcome play(Script script) throws IOException {
      return script.play();
    }

    @TaskHandler("Transactional")
    @Transactional
    TaskOutcome transactional(TaskContext task, Script script) throws IOException {
      write(task.id());
      return script.play();
    }

    @TaskHandler("Idempotent")
    @Idempotent("plain")
    TaskOutcome idempotent(Script script, TaskContext task) throws IOException {
      write(task.id());
      return script.play();
    }

    @TaskHandler("Both")
    @Idempotent("both")
    @Transactional
    TaskOutcome both(Script script, TaskContext task) throws IOException {
      write(task.id());
      return script.play();
    }

    @TaskHandler("Slow")
    void slow() throws InterruptedException {
      STARTED.release();
      MAY_END.acquire();
    }

    @TaskHandler("List")
    TaskOutcome list(List<Script> scripts) throws IOException {
      return scripts.get(0).play();
    }

    @TaskHandler("영수증")
    void bytes(byte[] payload, TaskContext task) {
      write(String.join(" ", task.aggregateId(), task.headers().get("Tenant"),
          HexFormat.of().formatHex(payload), "attempt " + task.attempt()));
    }

    @TaskHandler
    void adopted(TaskContext task) {
      write("adopted " + task.aggregateId());
    }
  }

  static Stream<JsonNode> vectors(String list) throws IOException {
    JsonNode cases = new ObjectMapper().readTree(new File("../testdata/responses.json")).get(list);
    assertThat(cases).isNotEmpty();
    return cases.valueStream();
  }

  static String sign(String text) throws Exception {
    Mac mac = Mac.getInstance("HmacSHA256");
    mac.init(new SecretKeySpec(Base64.getDecoder().decode(SECRET.substring(6)), "HmacSHA256"));
    return "v1," + Base64.getEncoder().encodeToString(mac.doFinal(text.getBytes(UTF_8)));
  }

  private HttpRequest.Builder signed(String type, String body, long age) throws Exception {
    String id = UUID.randomUUID().toString();
    String time = Long.toString(Instant.now().getEpochSecond() - age);
    String signature = sign(String.join("\n", "outrider-task", id, time, type, "", "", body));
    return HttpRequest.newBuilder(URI.create(url))
        .headers("Webhook-Id", id, "Webhook-Timestamp", time, "Outrider-Type", type)
        .header("Outrider-Signature", signature)
        .POST(BodyPublishers.ofString(body));
  }

  private static HttpResponse<String> send(HttpRequest.Builder request) throws Exception {
    return HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
  }

  /** Sends a task while its handler runs, and checks that it can run again afterwards. */
  private HttpResponse<String> sendWhileRunning() throws Exception {
    var request = signed("Slow", "{}", 0).timeout(Duration.ofMinutes(1));
    var first = HTTP.sendAsync(request.build(), HttpResponse.BodyHandlers.discarding());
    await().atMost(Duration.ofMinutes(1)).until(STARTED::tryAcquire);
    var second = send(request);
    MAY_END.release(2);
    assertThat(first.get().statusCode()).isEqualTo(204);
    assertThat(send(request).statusCode()).isEqualTo(204);
    return second;
  }

  private int effects(String value) {
    return jdbc.queryForObject("select count(*) from effects where value = ?", int.class, value);
  }

  @Test
  void waitsCanBeThrownAndInspected() {
    var hold = TaskOutcome.holdType("x").retryAfter("7");
    assertThat(hold).isEqualTo(TaskOutcome.holdType("x").retryAfter("7"))
        .isNotEqualTo(TaskOutcome.snooze("x").retryAfter("7"));
    var thrown = TaskException.of(hold).outcome();
    assertThat(TaskResponse.of(Reply.of(thrown))).isEqualTo(TaskResponse.of(Reply.of(hold)));
    assertThat(thrown).returns(true, TaskOutcome::isHoldType).returns(false, TaskOutcome::isSnooze);
    assertThat(thrown.retryAfter()).isEqualTo("7");
    assertThat(TaskOutcome.snooze("x").isSnooze()).isTrue();
    assertThat(TaskOutcome.retry("x").retryAfter("7").mayResultFromInterrupt()).isFalse();
    assertThatThrownBy(() -> TaskException.of(TaskOutcome.complete())).hasMessageContaining("cannot complete");
  }

  @Test
  void resultIsTruncatedToOneMebibyte() {
    var response = TaskResponse.of(Reply.of(TaskOutcome.complete("x" + "😀".repeat(1 << 18))));
    assertThat(response.bytes().length).isEqualTo((1 << 20) - 3);
    assertThat(response.body()).endsWith("😀 [truncated]");
  }

  @TestFactory
  Stream<DynamicTest> outcomes() throws IOException {
    return vectors("outcomes").map(vector -> dynamicTest(vector.get("name").asText(), () -> {
      var response = send(signed("Script", vector.get("handler").toString(), 0));
      JsonNode want = vector.get("response");
      assertThat(response.statusCode()).isEqualTo(want.get("status").asInt());
      assertThat(response.body()
              .replaceFirst("^the handler threw an exception: java[\\w.]+Exception: ", ""))
          .isEqualTo(want.get("body").asText());
      for (String name : List.of("retry-after", "outrider-delay", "outrider-wait", "outrider-result-in")) {
        assertThat(response.headers().firstValue(name).orElse(null))
            .isEqualTo(want.get("headers").path(name).textValue());
      }
    }));
  }

  @TestFactory
  Stream<DynamicTest> refusals() throws IOException {
    String body = "{\"outcome\": \"complete\"}";
    return vectors("refusals").map(vector -> dynamicTest(vector.get("name").asText(), () -> {
      String defect = vector.get("request").asText();
      var response = defect.equals("running") ? sendWhileRunning() : send(switch (defect) {
        case "undecodable" -> signed("Script", "{", 0);
        case "unsigned" -> signed("Script", body, 0).setHeader("Outrider-Signature", "");
        case "mismatch" -> signed("Other", body, 0).setHeader("Outrider-Type", "Script");
        case "stale" -> signed("Script", body, 3600);
        case "oversized" -> signed("Script", body + " ".repeat(2048), 0);
        case "unknownType" -> signed("NoSuchType", body, 0);
        case "get" -> signed("Script", "", 0).GET();
        default -> throw new AssertionError("unknown request in " + vector);
      });
      assertThat(response.statusCode()).isEqualTo(vector.at("/response/status").asInt());
      vector.at("/response/headers").forEachEntry((name, value) ->
          assertThat(response.headers().firstValue(name)).hasValue(value.asText()));
      assertThat(response.body())
          .containsIgnoringCase(vector.at("/response/bodyContains").asText());
      assertThat(response.headers().firstValue("content-type").orElseThrow())
          .isEqualToIgnoringWhitespace("text/plain; charset=utf-8");
    }));
  }

  @ParameterizedTest
  @CsvSource({"2048, 204", "2049, 413"})
  void limitsChunkedBodies(int size, int status) throws Exception {
    String body = String.format("%-" + size + "s", "{\"outcome\": \"complete\"}");
    var chunks = BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(body.getBytes(UTF_8)));
    assertThat(send(signed("Script", body, 0).POST(chunks)).statusCode()).isEqualTo(status);
  }

  @Test
  void otherPathsStillRequireLogin() throws Exception {
    for (String other : List.of(url + "/more", url.replace("/outrider/tasks", "/orders"))) {
      var response = send(signed("Script", "{}", 0).uri(URI.create(other)).GET());
      assertThat(response.headers().firstValue("www-authenticate")).isPresent();
    }
  }

  @ParameterizedTest
  @CsvSource({"complete, COMPLETE, 1", "throw, FAIL, 0", "wrap, DEFER, 0"})
  void appliesTransactional(String script, TaskOutcome.Kind kind, int effects) {
    var task = TaskContext.of("Transactional");
    assertThat(handlers.run(task, new Script(script, null, "x", 1L)).kind()).isEqualTo(kind);
    assertThat(effects(task.id())).isEqualTo(effects);
  }

  @ParameterizedTest
  @CsvSource({"Idempotent", "Both"})
  void idempotentHandlerCommitsOnlyItsFirstCompleteAttempt(String type) {
    var task = TaskContext.of(type);
    for (String script : List.of("retry", "defer", "snooze", "holdType", "fail", "throw", "exception")) {
      assertThat(handlers.run(task, new Script(script, null, "the cause", 1L)).message())
          .endsWith("the cause");
      assertThat(effects(task.id())).isZero();
    }
    for (int i = 0; i < 2; i++) {
      var outcome = handlers.run(task, new Script("complete", null, null, null));
      assertThat(outcome.isComplete()).isTrue();
      assertThat(effects(task.id())).isOne();
    }
  }

  @Test
  void runsOneHandlerInTests() {
    var script = new Script("exception", null, "no disk", null);
    assertThat(handlers.run(script).cause()).isInstanceOf(IOException.class);
    assertThat(handlers.run(TaskContext.of("List"), List.of(script)).message()).endsWith("no disk");
    assertThat(handlers.run(TaskContext.of("Script"), "null").kind())
        .isEqualTo(TaskOutcome.Kind.FAIL);
    assertThat(handlers.run(TaskContext.of("").withAggregateId("7")).isComplete()).isTrue();
    assertThat(effects("adopted 7")).isOne();
    assertThatIllegalArgumentException().isThrownBy(() -> handlers.run(TaskContext.of("Absent")));
  }

  @Test
  void servesTheRealWorker(@TempDir Path dir) throws Exception {
    jdbc.execute("""
        insert into outbox_tasks (task_type, unique_key, content_type, headers, payload) values
          ('영수증', E' 🎉à+%\\n', 'multipart/form-data', '{"tenant": "김"}', '\\x00ff5c'),
          ('Script', null, 'application/json', null, '{"outcome": "complete", "result": "결과 😀%"}'),
          ('Script', null, 'application/json', null, '{"outcome": "throw", "message": "없음"}');
        create table jobs (id bigint primary key, website_id uuid, status text,
          attempts int, attempted_at timestamptz);
        insert into jobs values (1, '0190163d-8694-739b-aea5-966c26f8ad91', 'PENDING', 0, null)
        """);
    Path config = Files.writeString(dir.resolve("outrider.yaml"), """
        listen: 127.0.0.1:0
        sources:
          - {name: own, postgres: {dsn: "%1$s"}}
          - name: adopted
            postgres: {dsn: "%1$s"}
            table:
              name: jobs
              aggregate_id: website_id
              status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED}
              attempts: attempts
              claimed_at: attempted_at
        workers:
          - {name: a, source: own, url: "%2$s", http: {allow: [127.0.0.1/32], secrets: [%3$s]}}
          - {name: b, source: adopted, url: "%2$s", http: {allow: [127.0.0.1/32], secrets: [%3$s]}}
        """.formatted(database.dsn(), url, SECRET));
    TestDatabase.outrider("migrate", "up", "-c", config.toString(), "--source", "adopted");
    assertThat(TestDatabase.outrider("doctor", "-c", config.toString(), "--ignore", "worker-absent"))
        .doesNotContain("probe-unanswered", "endpoint-not-found", "type-unserved");
    Path log = dir.resolve("log");
    Process relay =
        new ProcessBuilder(TestDatabase.environment("OUTRIDER_BIN"), "run", "-c", config.toString())
            .redirectErrorStream(true).redirectOutput(log.toFile()).start();
    try {
      await().atMost(Duration.ofMinutes(3))
          .failFast(() -> assertThat(relay.isAlive()).as(Files.readString(log)).isTrue())
          .untilAsserted(() -> assertThat(jdbc.queryForList(
                  "select status from outbox_tasks union all select status from jobs",
                  String.class))
              .containsExactlyInAnyOrder("DONE", "DONE", "FAILED", "COMPLETED"));
    } finally {
      relay.destroyForcibly().waitFor();
    }
    assertThat(effects(" 🎉à+%\n 김 00ff5c attempt 1")).isOne();
    assertThat(effects("adopted 0190163d-8694-739b-aea5-966c26f8ad91")).isOne();
    assertThat(jdbc.queryForObject("select max(error) from outbox_tasks", String.class))
        .contains("없음");
    assertThat(jdbc.queryForList("select result from outbox_tasks", String.class))
        .contains("결과 😀%");
  }
}
