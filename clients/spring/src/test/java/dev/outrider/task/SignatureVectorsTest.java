package dev.outrider.task;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Base64;
import java.util.Locale;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.springframework.http.HttpHeaders;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.test.web.servlet.setup.MockMvcBuilders;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;

class SignatureVectorsTest {
  private static Stream<JsonNode> vectors(String list) throws IOException {
    JsonNode cases = new ObjectMapper().readTree(new File("../testdata/signatures.json")).get(list);
    assertThat(cases).isNotEmpty();
    return cases.valueStream();
  }

  @TestFactory
  Stream<DynamicTest> tasks() throws IOException {
    return vectors("tasks").map(v -> dynamicTest(v.get("name").asText(), () -> check(v, true)));
  }

  @TestFactory
  Stream<DynamicTest> webhooks() throws IOException {
    return vectors("webhooks").map(v -> dynamicTest(v.get("name").asText(), () -> check(v, false)));
  }

  @TestFactory
  Stream<DynamicTest> probes() throws IOException {
    return options("probes", "outrider-probe");
  }

  @TestFactory
  Stream<DynamicTest> cancels() throws IOException {
    return options("cancels", "outrider-cancel");
  }

  private static Stream<DynamicTest> options(String list, String purpose) throws IOException {
    return vectors(list).map(v -> dynamicTest(v.get("name").asText(), () -> {
      var verifier = new WebhookVerifier(
          v.get("secrets").valueStream().map(JsonNode::asText).toList(),
          Clock.fixed(Instant.ofEpochSecond(v.get("now").asLong()), ZoneOffset.UTC));
      String result = "valid";
      try {
        verifier.verifyOptions(purpose, name -> v.get("headers").path(name.toLowerCase(Locale.ROOT)).textValue());
      } catch (InvalidSignatureException e) {
        result = e.reason().name();
      }
      assertThat(result).isEqualToIgnoringCase(v.get("result").asText());
    }));
  }

  @Test
  void refusesInvalidSecrets() throws IOException {
    assertThatIllegalArgumentException().isThrownBy(WebhookVerifier::new);
    vectors("invalidSecrets").forEach(secret ->
        assertThatIllegalArgumentException()
            .isThrownBy(() -> new WebhookVerifier(secret.asText())));
  }

  @RestController
  static class Webhooks {
    @PostMapping("/events")
    String receive(@RequestHeader HttpHeaders headers, @RequestBody byte[] body) {
      return new WebhookVerifier(TaskEndpointTest.SECRET).verify(headers, body);
    }
  }

  @Test
  void controllerRefusesUnsignedWebhook() throws Exception {
    var mvc = MockMvcBuilders.standaloneSetup(new Webhooks()).build();
    // The request builders are not binary compatible between Spring 6 and 7.
    var request = new MockHttpServletRequest("POST", "/events");
    request.setContent(new byte[] {'{', '}'});
    var result = mvc.perform(context -> request).andReturn();
    assertThat(result.getResponse().getStatus()).isEqualTo(401);
  }

  private static void check(JsonNode vector, boolean task) {
    var verifier = new WebhookVerifier(
        vector.get("secrets").valueStream().map(JsonNode::asText).toList(),
        Clock.fixed(Instant.ofEpochSecond(vector.get("now").asLong()), ZoneOffset.UTC));
    var headers = new HttpHeaders();
    vector.get("headers").forEachEntry((name, value) ->
        headers.add(name, new String(value.asText().getBytes(UTF_8), ISO_8859_1)));
    byte[] body = Base64.getDecoder().decode(vector.get("body").get("base64").asText());
    String result = "valid";
    try {
      if (task) {
        verifier.verifyTask(headers::getFirst, body);
        var request = new MockHttpServletRequest();
        vector.get("headers").fieldNames()
            .forEachRemaining(name -> request.addHeader(name, headers.getFirst(name)));
        TaskContext context = TaskDispatcher.contextOf(TaskProtocol.decode(TaskEndpoint.headersOf(request)));
        assertThat(context.aggregateId()).isEqualTo(
            vector.path("aggregateId").asText(vector.at("/headers/outrider-aggregate-id").asText()));
        assertThat(context.schemaVersion()).isEqualTo(vector.path("schemaVersion").asText());
      } else {
        assertThat(verifier.verify(headers, body)).isEqualTo(headers.getFirst("webhook-id"));
      }
    } catch (InvalidSignatureException e) {
      result = e.reason().name();
    }
    assertThat(result).isEqualToIgnoringCase(vector.get("result").asText());
  }
}
