package dev.outrider.task;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.TestDatabase;
import java.io.File;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.net.http.HttpClient;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.pem.PemSslStoreBundle;
import org.springframework.boot.ssl.pem.PemSslStoreDetails;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpStatusCode;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestClientResponseException;

class ApiOutcomeTest {
  private static Stream<JsonNode> vectors(String list) throws IOException {
    return new ObjectMapper().readTree(new File("../testdata/api.json")).get(list).valueStream();
  }

  private static void check(JsonNode vector, TaskOutcome outcome) {
    assertThat(outcome.isHoldType() ? "hold" : outcome.kind() == TaskOutcome.Kind.RETRY ? "attempt" : outcome.kind() == TaskOutcome.Kind.FAIL ? "fail" : "")
        .as("%s", outcome).isEqualTo(vector.get("outcome").asText());
    assertThat(TaskResponse.of(Reply.of(outcome)).headers().get("Outrider-Ambiguous")).isEqualTo(vector.has("ambiguous") ? "1" : null);
    assertThat(outcome.retryAfter()).isEqualTo(vector.path("retryAfter").asText(null));
    assertThat(outcome.message()).isEqualTo(vector.path("message").asText(outcome.message())).doesNotContain("key=secret");
  }

  @TestFactory
  Stream<DynamicTest> classifiesAnswers() throws IOException {
    return vectors("answers").map(vector -> dynamicTest(vector.get("name").asText(), () -> {
      JsonNode given = vector.get("body");
      String body = given.isObject() ? given.get("repeat").asText().repeat(given.get("count").asInt()) : given.asText();
      int status = vector.get("status").asInt();
      var lists = new HashMap<String, List<String>>();
      var headers = new HttpHeaders();
      vector.get("headers").forEachEntry((name, value) -> lists.put(name, List.of(value.asText())));
      lists.forEach(headers::put);
      check(vector, TaskOutcome.ofApi(status, lists, body));
      check(vector, TaskOutcome.ofApi(new CompletionException(
          new RestClientResponseException("failed", HttpStatusCode.valueOf(status), "", headers, body.getBytes(UTF_8), UTF_8))));
    }));
  }

  @TestFactory
  Stream<DynamicTest> classifiesErrors() throws IOException {
    return vectors("errors").map(vector ->
        dynamicTest(vector.get("name").asText(), () -> check(vector, TaskOutcome.ofApi(cause(vector.get("failure").asText())))));
  }

  private static Throwable cause(String failure) throws IOException {
    if (failure.equals("unresolved")) {
      return new IOException(new UnknownHostException("api.invalid"));
    }
    // A socket that is bound but does not listen refuses connections, and keeps its port from other tests.
    try (ServerSocket server = listen(failure); var refusing = new Socket()) {
      refusing.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
      Thread.startVirtualThread(() -> serve(server, failure));
      var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1)
          .connectTimeout(Duration.ofMillis(failure.equals("handshakeTimeout") ? 300 : 60_000));
      if (failure.equals("proxyRefused")) {
        client.proxy(ProxySelector.of((InetSocketAddress) refusing.getLocalSocketAddress()));
      }
      var requests = new JdkClientHttpRequestFactory(client.build());
      requests.setReadTimeout(failure.equals("responseTimeout") ? 1000 : 60_000);
      String url = (failure.matches("(?i).*handshake.*|untrusted") ? "https" : "http") + "://127.0.0.1:"
          + (failure.equals("refused") ? refusing.getLocalPort() : server.getLocalPort()) + "/?key=secret";
      return catchThrowable(() -> RestClient.builder().requestFactory(requests).build().post().uri(url).body("$").retrieve().body(String.class));
    }
  }

  private static ServerSocket listen(String failure) throws IOException {
    if (!failure.equals("untrusted")) {
      return new ServerSocket(0, 5, InetAddress.getLoopbackAddress());
    }
    Path certificates = Path.of(TestDatabase.environment("OUTRIDER_TEST_MYSQL_CERTS"));
    var key = PemSslStoreDetails.forCertificate("file:" + certificates.resolve("server.pem")).withPrivateKey("file:" + certificates.resolve("server-key.pem"));
    return SslBundle.of(new PemSslStoreBundle(key, null)).createSslContext().getServerSocketFactory()
        .createServerSocket(0, 5, InetAddress.getLoopbackAddress());
  }

  private static void serve(ServerSocket server, String failure) {
    while (!server.isClosed()) {
      try (Socket connection = server.accept()) {
        if (failure.endsWith("Timeout")) {
          connection.getInputStream().readAllBytes();
        } else if (!failure.equals("closedBeforeHandshake")) {
          for (int next = 0; next >= 0 && next != '$'; ) {
            next = connection.getInputStream().read();
          }
          connection.setSoLinger(failure.equals("resetAfterRequest"), 0);
          connection.getOutputStream().write((failure.equals("bodyCut") ? "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nab" : "").getBytes(UTF_8));
        }
      } catch (IOException expected) {
        // The client has refused the certificate, or the test has ended.
      }
    }
  }

  @Test
  void keepsAnInterruptAndAChosenOutcome() {
    TaskOutcome interrupted = TaskOutcome.ofApi(new ConnectException().initCause(new InterruptedException()));
    assertThat(interrupted.mayResultFromInterrupt()).isTrue();
    assertThat(TaskException.of(interrupted).outcome().mayResultFromInterrupt()).isTrue();
    assertThat(TaskOutcome.ofApi(500, Map.of(), null).mayResultFromInterrupt()).isFalse();
    assertThat(TaskOutcome.ofApi(TaskException.fail("no")).kind()).isEqualTo(TaskOutcome.Kind.FAIL);
  }

  @Test
  void distinguishesSocketTimeoutsAndOmitsQueries() {
    assertThat(TaskOutcome.ofApi(new SocketTimeoutException("Connect timed out")).isHoldType()).isTrue();
    assertThat(TaskOutcome.ofApi(new SocketTimeoutException("Read timed out")).isHoldType()).isFalse();
    assertThat(TaskOutcome.ofApi(new IOException("POST https://api.invalid/v1?key=secret failed")).message()).endsWith("https://api.invalid/v1 failed");
  }

  /** Has the accessors of the exceptions of OpenAI's and Anthropic's SDKs. */
  @SuppressWarnings("serial")
  static class SdkException extends RuntimeException {
    record Headers() {
      public List<String> values(String name) {
        return name.equalsIgnoreCase("retry-after") ? List.of("7") : List.of();
      }
    }

    public int statusCode() {
      return 400;
    }

    public Headers headers() {
      return new Headers();
    }

    public Object body() {
      return Map.of("code", "billing_not_active");
    }
  }

  @Test
  void readsTheResponseOfAnSdk() {
    assertThat(TaskOutcome.ofApi(new SdkException())).isEqualTo(TaskOutcome.holdType("the API answered 400: {code=billing_not_active}").retryAfter("7"));
  }
}
