package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.json.Jackson2Codec;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;

class OnTaskFailedTest {
  private static final TaskFailure FAILURE = new TaskFailure("1", "42", "김", "", "timeout", "a \"b\"\n\\ $1 🎉", true, true, false);

  private final Shop shop = new Shop();
  private final TaskHandlers handlers = handlers(shop);

  record Charge(long amount) {}

  sealed interface Mail {}

  record Welcome(int n) implements Mail {}

  record Unhandled(int n) implements Mail {}

  static class Shop {
    final List<Object> received = new ArrayList<>();

    @TaskHandler
    void charge(Charge charge) {}

    @OnTaskFailed
    void chargeFailed(TaskFailure failure, Charge charge, TaskContext task) {
      received.add(charge);
      received.add(failure);
    }

    @TaskHandler(allowMissingFields = true)
    void welcome(Welcome mail) {}

    @OnTaskFailed
    TaskOutcome mailFailed(Mail mail) {
      received.add(mail);
      return TaskOutcome.retry("later");
    }
  }

  private static TaskHandlers handlers(Object bean) {
    var beans = new DefaultListableBeanFactory();
    beans.registerSingleton("handlers", bean);
    return new TaskHandlers(beans, new Jackson2Codec());
  }

  @Test
  void receivesThePayloadAndTheFailure() {
    assertThat(handlers.run(TaskContext.of("Charge").withFailure(FAILURE), new Charge(5)).isComplete()).isTrue();
    assertThat(shop.received).containsExactly(new Charge(5), FAILURE);
    assertThat(handlers.entry("Charge.failed")).isEqualTo(Map.of("type", "Charge.failed", "failure_of", "Charge"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "null", "{", "{\"amount\":\"x\"}", "{\"minor\":5}"})
  void receivesNullIfThePayloadCannotBeDecoded(String body) {
    assertThat(handlers.run(TaskContext.of("Charge").withFailure(FAILURE), body).isComplete()).isTrue();
    assertThat(shop.received).containsExactly(null, FAILURE);
  }

  @Test
  void coversTheHandledSubclassesAndDecodesLikeTheirHandlers() {
    assertThat(handlers.types()).containsExactly("Charge", "Charge.failed", "Welcome", "Welcome.failed");
    assertThat(handlers.run(TaskContext.of("Welcome").withFailure(FAILURE), "{\"old\":1}")).isEqualTo(TaskOutcome.retry("later"));
    assertThat(shop.received).containsExactly(new Welcome(0));
  }

  @Test
  void readsEscapesAndIgnoresUnknownFields() {
    String json = "{\"new\":[{\"id\":\"2\"}], \"id\" : \"1\",\"class\":\"c\",\"error\":\"\\u003c\\/\\t\\\\n\\ud83c\\udf89\",\"may_have_run\":false}";
    statusFor(Map.of("Outrider-Failure", Base64.getEncoder().encodeToString(json.getBytes(StandardCharsets.UTF_8))));
    assertThat(shop.received).endsWith(new TaskFailure("1", "", "", "", "c", "</\t\\n🎉", false));
  }

  static Stream<JsonNode> headers() throws IOException {
    return new ObjectMapper().readTree(new File("../testdata/batches.json")).get("failures").valueStream();
  }

  @ParameterizedTest
  @MethodSource("headers")
  void agreesWithTheOtherClients(JsonNode vector) {
    JsonNode want = vector.get("failure");
    assertThat(statusFor(Map.of("outrider-failure", vector.get("header").asText()))).isEqualTo(want.isNull() ? 422 : 204);
    assertThat(shop.received.stream().skip(1)).isEqualTo(want.isNull() ? List.of() : List.of(new TaskFailure(
        want.get("id").asText(), want.path("key").asText(), want.path("group").asText(), want.path("batch").asText(),
        want.get("class").asText(), want.get("error").asText(), want.get("may_have_run").asBoolean(),
        want.get("superseded").asBoolean(), want.get("canceled").asBoolean())));
  }

  @Test
  void rejectsRequestWithoutTheHeader() {
    assertThat(statusFor(Map.of())).isEqualTo(422);
  }

  private int statusFor(Map<String, String> headers) {
    return TaskResponse.of(Reply.of(handlers.run(new TaskContext("2", "Charge.failed", "1", 1, headers)))).status();
  }

  static Stream<Arguments> invalidHandlers() {
    return Stream.of(
        Arguments.of("needs a @TaskHandler for the type \"Charge.failed\"", new Shop() {
          @OnTaskFailed("Charge.failed")
          void again() {}
        }),
        Arguments.of("\"Charge\" has two failure handlers", new Shop() {
          @OnTaskFailed("Charge")
          void again() {}
        }),
        Arguments.of("\"Charge.failed\" has two handlers", new Shop() {
          @TaskHandler("Charge.failed")
          void again() {}
        }),
        Arguments.of("needs a task type", new Object() {
          @OnTaskFailed
          void failed(TaskFailure failure) {}
        }),
        Arguments.of("must accept null", new Object() {
          @OnTaskFailed("Count")
          void failed(int payload) {}
        }));
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("invalidHandlers")
  void refusesInvalidHandlers(String message, Object bean) {
    assertThatThrownBy(handlers(bean)::afterSingletonsInstantiated).hasMessageContaining(message);
  }
}
