package dev.outrider.task;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.EventContext;
import dev.outrider.OutboxListener;
import dev.outrider.PayloadCodec;
import dev.outrider.internal.LineInput;
import dev.outrider.json.PayloadCodecs;
import io.micrometer.core.instrument.observation.DefaultMeterObservationHandler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.ReceiverContext;
import java.io.ByteArrayInputStream;
import java.io.File;
import java.io.FilterInputStream;
import java.io.IOException;
import java.lang.reflect.Type;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;

/** Plays the child's part of the channel. */
class ChannelTest {
  private static final ObjectMapper JSON = new ObjectMapper();

  private final Methods methods = new Methods();
  private final ObservationRegistry observations = ObservationRegistry.create();

  record Accept() {}

  static class Methods {
    final BlockingQueue<EventContext> events = new LinkedBlockingQueue<>();
    final Semaphore started = new Semaphore(0);
    final Semaphore release = new Semaphore(0);

    @TaskHandler("Echo")
    TaskOutcome echo(String payload) {
      return payload.equals("error") ? TaskOutcome.retry("é".repeat(1 << 20)) : TaskOutcome.complete(payload);
    }

    @TaskHandler("Header")
    TaskOutcome header(TaskContext task) {
      return TaskOutcome.complete(task.headers().get("Tenant"));
    }

    @TaskHandler("Cost")
    void cost(TaskContext task) {
      task.reportCost(0.25);
    }

    @TaskHandler("Block")
    void block(TaskContext task) {
      started.release();
      await().until(task::isCanceled);
      throw new IllegalStateException("canceled");
    }

    @OutboxListener("view")
    void accept(Accept payload, EventContext event) {
      events.add(event);
    }

    @OutboxListener(value = "view", types = "Throw")
    void fail() {
      throw new AssertionError("an error, not an exception");
    }

    @OutboxListener(value = "view", types = "Wait")
    void waitForInterrupt() throws InterruptedException {
      new Semaphore(0).acquire();
    }

    @OutboxListener(value = "view", types = "Stubborn")
    void ignoreInterrupt(EventContext event) {
      events.add(event);
      release.acquireUninterruptibly();
    }
  }

  private Channel channel(PayloadCodec codec) {
    var beans = new DefaultListableBeanFactory();
    beans.registerSingleton("methods", methods);
    return new Channel(new TaskHandlers(beans, codec), new OutboxListeners(beans), codec, 100, observations);
  }

  private static class FakeChild {
    final BlockingQueue<String> replies = new LinkedBlockingQueue<>();
    final ChannelConnection connection;

    FakeChild(Channel channel) {
      connection = channel.connect(replies::add);
    }

    void write(String text, int bytesPerRead) throws IOException {
      var output = new LineInput(new FilterInputStream(new ByteArrayInputStream(text.getBytes(UTF_8))) {
        @Override
        public int read(byte[] buffer, int offset, int length) throws IOException {
          return super.read(buffer, offset, Math.min(length, bytesPerRead));
        }
      });
      for (String other; (other = connection.serveUntilOtherLine(output)) != null; ) {
        assertThat(other).isEqualTo("info msg=between");
      }
    }

    JsonNode reply() throws Exception {
      String line = replies.poll(1, TimeUnit.MINUTES);
      assertThat(line).startsWith("{\"reply\":").doesNotContain("\n");
      return JSON.readTree(line);
    }

    JsonNode call(String text) throws Exception {
      write(text, Integer.MAX_VALUE);
      return reply();
    }
  }

  @Test
  void failedAttemptIsAnErrorInMicrometer() throws Exception {
    var meters = new SimpleMeterRegistry();
    observations.observationConfig().observationHandler(new DefaultMeterObservationHandler(meters));
    var child = new FakeChild(channel(PayloadCodecs.standalone()));
    for (String payload : List.of("error", "hello")) {
      child.call("task {\"call\":1,\"size\":5,\"headers\":{\"outrider-type\":\"Echo\",\"webhook-id\":\"1\"}}\n" + payload);
    }
    child.call("event {\"call\":2,\"listener\":\"view\",\"id\":\"2\",\"type\":\"Throw\"}\n");
    assertThat(meters.get("outrider.task").tags("outcome", "retry", "error", "TaskException").timer().count()).isOne();
    assertThat(meters.get("outrider.task").tags("outcome", "complete", "error", "none").timer().count()).isOne();
    assertThat(meters.get("outrider.listener").tags("outcome", "retry", "error", "AssertionError").timer().count()).isOne();
  }

  @TestFactory
  Stream<DynamicTest> followsTheVectors() throws IOException {
    return JSON.readTree(new File("../testdata/channel.json")).get("exchanges").valueStream().flatMap(exchange -> Stream.of(1, 1 << 20)
        .map(bytes -> dynamicTest(exchange.get("name").asText() + ", " + bytes + " bytes at a time", () -> run(exchange, bytes))));
  }

  private void run(JsonNode exchange, int bytesPerRead) throws Exception {
    var child = new FakeChild(channel(PayloadCodecs.standalone()));
    for (JsonNode step : exchange.get("steps")) {
      child.write(step.get("child").asText(), bytesPerRead);
      var replies = new HashMap<JsonNode, JsonNode>();
      while (replies.size() < step.get("replies").size()) {
        JsonNode reply = child.reply();
        replies.put(reply.get("reply"), reply);
      }
      for (JsonNode expected : step.get("replies")) {
        JsonNode reply = replies.get(expected.get("reply"));
        expected.forEachEntry((name, value) -> {
          switch (name) {
            case "lines" -> assertThat(reply.get("message").asText().lines().sorted()).isEqualTo(value.valueStream().map(JsonNode::asText).toList());
            default -> assertThat(reply.get(name)).isEqualTo(value);
          }
        });
      }
    }
    child.connection.close();
    assertThat(child.replies).isEmpty();
  }

  private static String task(String type, String payload) {
    return "task {\"call\":1,\"size\":%d,\"headers\":{\"outrider-type\":\"%s\",\"webhook-id\":\"t\",\"traceparent\":\"of the task\"}}\n%s"
        .formatted(payload.length(), type, payload);
  }

  private static String event(String type) {
    return """
        event {"call":2,"size":2,"listener":"view","id":"e","type":"%s","aggregate_type":"order","aggregate_id":"7","key":"k","schema_version":"3",\
        "created_at":"2027-01-02T03:04:05.123456Z","traceparent":"of the event","attempt":2,"max_attempts":9,"headers":{"A":"\\"\\u003c"}}
        {}""".formatted(type);
  }

  @Test
  void describesAnEventAndContinuesTraces() throws Exception {
    var parents = new CopyOnWriteArrayList<String>();
    observations.observationConfig().observationHandler(new ObservationHandler<ReceiverContext<Object>>() {
      @Override
      public void onStart(ReceiverContext<Object> context) {
        parents.add(context.getGetter().get(context.getCarrier(), "traceparent"));
      }

      @Override
      public boolean supportsContext(Observation.Context context) {
        return true;
      }
    });
    var child = new FakeChild(channel(PayloadCodecs.standalone()));
    child.call(task("Echo", ""));
    child.call(event("Accept"));
    assertThat(parents).containsExactly("of the task", "of the event");
    EventContext event = methods.events.take();
    assertThat(List.of(event.listener(), event.id(), event.type(), event.aggregateType(), event.aggregateId(), event.key(), event.schemaVersion(),
        event.contentType(), event.attempt(), event.maxAttempts(), event.headers(), new String(event.body(), UTF_8)))
        .isEqualTo(List.of("view", "e", "Accept", "order", "7", "k", "3", "", 2, 9, Map.of("A", "\"<"), "{}"));
    assertThat(event.createdAt()).contains(Instant.parse("2027-01-02T03:04:05.123456Z"));
  }

  @Test
  void remembersWhatRunsAfterTheChildHasEnded() throws Exception {
    Channel channel = channel(PayloadCodecs.standalone());
    var first = new FakeChild(channel);
    first.write(task("Block", "") + event("Stubborn"), 100);
    methods.started.acquire();
    final EventContext event = methods.events.take();
    first.connection.close();
    assertThat(event.isAbandoned()).isTrue();

    var second = new FakeChild(channel);
    for (String call : List.of(task("Block", ""), event("Accept"))) {
      assertThat(second.call(call).get("outcome").asText()).isEqualTo("running");
    }
    assertThat(second.call("cancel {\"call\":3,\"id\":\"t\"}\n").get("outcome").asText()).isEqualTo("done");
    methods.release.release();
    first.reply();
    first.reply();
    assertThat(second.replies).isEmpty();
    assertThat(second.call(event("Accept")).get("outcome").asText()).isEqualTo("done");
  }

  @Test
  void interruptsTasksButNotListeners() throws Exception {
    Channel channel = channel(PayloadCodecs.standalone());
    var child = new FakeChild(channel);
    child.write(task("Block", "") + event("Wait"), 100);
    methods.started.acquire();
    channel.interruptTasks();
    assertThat(child.reply().get("outcome").asText()).isEqualTo("interrupted");
    assertThat(child.call(event("Accept").replace("\"call\":2", "\"call\":3")).get("outcome").asText()).isEqualTo("running");
    assertThat(child.call("abandon {\"call\":2}\n").get("outcome").asText()).isEqualTo("threw");
  }

  @Test
  void shortensAnErrorAndAnswersIfTheCodecBreaks() throws Exception {
    var child = new FakeChild(channel(new PayloadCodec() {
      @Override
      public byte[] serialize(Object value) {
        throw new UnsupportedOperationException();
      }

      @Override
      public Object deserialize(byte[] bytes, Type type) {
        throw new StackOverflowError();
      }
    }));
    assertThat(child.call(task("Echo", "error")).get("message").asText().getBytes(UTF_8).length).isBetween(1 << 19, 1 << 20);
    for (int attempt = 0; attempt < 2; attempt++) {
      assertThat(child.call(event("Accept")).get("message").asText()).contains("StackOverflowError");
    }
  }
}
