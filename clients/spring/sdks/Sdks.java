import com.anthropic.client.okhttp.AnthropicOkHttpClient;
import com.azure.ai.openai.OpenAIClientBuilder;
import com.azure.ai.openai.models.EmbeddingsOptions;
import com.azure.core.http.policy.FixedDelayOptions;
import com.azure.core.http.policy.RetryOptions;
import com.google.genai.Client;
import com.google.genai.types.HttpOptions;
import com.google.genai.types.HttpRetryOptions;
import com.openai.client.okhttp.OpenAIOkHttpClient;
import com.stripe.StripeClient;
import com.sun.net.httpserver.HttpServer;
import dev.langchain4j.model.openai.OpenAiChatModel;
import dev.outrider.task.TaskOutcome;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.springframework.ai.openai.api.OpenAiApi;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.SdkBytes;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.bedrockruntime.BedrockRuntimeClient;

/** Tests TaskOutcome.ofApi with the exceptions of real SDKs against a mock. */
final class Sdks {
  private static final String REASON = "the reason of the provider";
  private static final int REFUSED = 0;

  private interface Sdk {
    void call(String url) throws Exception;
  }

  private static final Map<String, Sdk> SDKS = Map.of(
      "anthropic", url -> AnthropicOkHttpClient.builder()
          .baseUrl(url).apiKey("k").maxRetries(0).build().models().list(),
      "azure", url -> new OpenAIClientBuilder()
          .endpoint(url).retryOptions(new RetryOptions(new FixedDelayOptions(0, Duration.ZERO)))
          .buildClient().getEmbeddings("m", new EmbeddingsOptions(List.of("hello"))),
      "bedrock", url -> BedrockRuntimeClient.builder()
          .endpointOverride(URI.create(url)).region(Region.US_EAST_1)
          .credentialsProvider(() -> AwsBasicCredentials.create("k", "s"))
          .overrideConfiguration(config -> config.retryStrategy(AwsRetryStrategy.doNotRetry()))
          .build().invokeModel(call -> call.modelId("m").body(SdkBytes.fromUtf8String("{}"))),
      "gemini", url -> Client.builder().apiKey("k")
          .httpOptions(HttpOptions.builder().baseUrl(url)
              .retryOptions(HttpRetryOptions.builder().attempts(1).build()).build())
          .build().models.generateContent("m", "hello", null),
      "langchain4j", url -> OpenAiChatModel.builder()
          .baseUrl(url).apiKey("k").modelName("m").maxRetries(0).build().chat("hello"),
      "openai", url -> OpenAIOkHttpClient.builder()
          .baseUrl(url).apiKey("k").maxRetries(0).build().models().list(),
      "spring-ai", url -> OpenAiApi.builder().baseUrl(url).apiKey("k").build()
          .embeddings(new OpenAiApi.EmbeddingRequest<>("hello", "m")),
      "stripe", url -> StripeClient.builder()
          .setApiBase(url).setApiKey("sk_test").setMaxNetworkRetries(0).build()
          .v1().paymentIntents().retrieve("p"));

  private int failures;

  void main() throws IOException {
    for (String sdk : SDKS.keySet()) {
      for (int status : List.of(429, 503, 400, 500)) {
        TaskOutcome outcome = outcomeOf(sdk, status, "api_error");
        expect(sdk, outcome, outcome.isHoldType() == (status == 429 || status == 503)
            && outcome.message().matches("(?s)the API answered " + status + ": .*" + REASON + ".*"));
      }
      TaskOutcome refused = outcomeOf(sdk, REFUSED, "");
      expect(sdk, refused, refused.isHoldType());
    }
    TaskOutcome declined = outcomeOf("stripe", 402, "card_error");
    expect("stripe", declined, declined.kind() == TaskOutcome.Kind.FAIL);
    System.exit(failures == 0 ? 0 : 1); // the SDKs leave threads behind
  }

  private void expect(String sdk, TaskOutcome outcome, boolean correct) {
    IO.println((correct ? "ok    " : "FAIL  ") + sdk + ": " + outcome);
    failures += correct ? 0 : 1;
  }

  private static TaskOutcome outcomeOf(String sdk, int status, String type) throws IOException {
    byte[] body = """
        {"message": "%1$s", "error": {"type": "%2$s", "message": "%1$s"}}"""
        .formatted(REASON, type).getBytes(StandardCharsets.UTF_8);
    var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", exchange -> {
      try (exchange) {
        exchange.getRequestBody().readAllBytes();
        exchange.getResponseHeaders().set("Content-Type", "application/json");
        exchange.sendResponseHeaders(status, body.length);
        exchange.getResponseBody().write(body);
      }
    });
    server.start();
    String url = "http://127.0.0.1:" + server.getAddress().getPort();
    if (status == REFUSED) {
      server.stop(0);
    }
    try {
      SDKS.get(sdk).call(url);
      return TaskOutcome.complete();
    } catch (Exception e) {
      return TaskOutcome.ofApi(e);
    } finally {
      server.stop(0);
    }
  }
}
