package dev.outrider.task;

import java.io.IOException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.nio.channels.UnresolvedAddressException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.apache.commons.logging.LogFactory;

/**
 * Decides what the failed call of an API means for a task.
 *
 * <p>A limit, an outage and a problem with the account affect every task alike, and the provider
 * has done no work, so they hold the type. Any other call may have been paid for, and uses an
 * attempt. So does an error that does not prove that the request was never sent.
 */
final class ApiOutcomes {
  private static final Set<Integer> HOLDING_STATUSES =
      Set.of(401, 402, 403, 407, 429, 502, 503, 521, 522, 523, 525, 526, 529, 530);
  /** Some providers report a problem with the account with status 400. */
  private static final List<String> ACCOUNT_PROBLEMS = List.of("API usage limits",
      "credit balance is too low", "API_KEY_INVALID", "billing_hard_limit_reached",
      "billing_not_active");
  /**
   * With these words, a status that otherwise concerns the account refuses one request: Stripe's
   * declined card, and OpenRouter's moderation.
   */
  private static final Map<Integer, String> REQUEST_REFUSALS =
      Map.of(402, "card_error", 403, "flagged_input");
  /** The JDK's, Apache's and Netty's clients throw these before they have a connection. */
  private static final Set<String> CONNECT_TIMEOUTS = Set.of("HttpConnectTimeoutException",
      "ConnectTimeoutException", "ConnectionRequestTimeoutException",
      "SslHandshakeTimeoutException");
  private static final Pattern URL_QUERY = Pattern.compile("(://[^\\s?\"]*+)\\?[^\\s\"]*+");
  private static final int MAX_CHARACTERS = 500;
  private static final int MAX_CAUSES = 20;
  /** The classes of the exceptions that were not recognized. */
  private static final Set<String> WARNED = ConcurrentHashMap.newKeySet();

  private ApiOutcomes() {}

  static TaskOutcome of(ApiResponse response) {
    String body = excerpt(response.body());
    String message = "the API answered " + response.status() + (body.isEmpty() ? "" : ": " + body);
    String refusal = REQUEST_REFUSALS.get(response.status());
    if (refusal != null && response.body().contains(refusal)) {
      return TaskOutcome.fail(message);
    }
    boolean ofAccount = ACCOUNT_PROBLEMS.stream().anyMatch(response.body()::contains);
    if (!HOLDING_STATUSES.contains(response.status()) && !(response.status() == 400 && ofAccount)) {
      return TaskOutcome.retry(message);
    }
    TaskOutcome hold = TaskOutcome.holdType(message).retryAfter(response.retryAfter());
    boolean rateLimit = response.body().contains("rate limit"); // GitHub reports it with 403
    return refusal == null || ofAccount || rateLimit ? hold : hold.ambiguous();
  }

  static TaskOutcome of(Throwable error) {
    List<Throwable> causes =
        Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(MAX_CAUSES).toList();
    for (Throwable cause : causes) {
      if (cause instanceof TaskException chosen) {
        return chosen.outcome();
      }
      ApiResponse response = ApiResponse.in(cause);
      if (response != null) {
        return of(response);
      }
    }
    if (causes.stream().noneMatch(ApiOutcomes::isTransportError)) {
      warnOnce(error.getClass().getName());
    }
    TaskOutcome attempt = TaskOutcome
        .retry("the API call failed: " + excerpt(causes.getLast().toString()))
        .causedBy(error);
    return causes.stream()
        .anyMatch(cause -> TaskOutcome.isInterrupt(cause) && !precedesRequest(cause))
        ? attempt
        : causes.stream().filter(ApiOutcomes::precedesRequest).findFirst()
            .map(cause -> TaskOutcome.holdType("the API is unreachable: " + excerpt("" + cause)))
            .orElse(attempt);
  }

  private static boolean isTransportError(Throwable error) {
    return error instanceof IOException || TaskOutcome.isInterrupt(error) || precedesRequest(error)
        || error.getClass().getSimpleName().endsWith("TimeoutException");
  }

  private static void warnOnce(String errorClass) {
    if (WARNED.add(errorClass)) {
      LogFactory.getLog(TaskOutcome.class).warn("TaskOutcome.ofApi does not recognize " + errorClass
          + ", so it uses an attempt even for a limit or an outage; if the exception has a"
          + " response, pass its status, headers and body instead");
    }
  }

  private static boolean precedesRequest(Throwable error) {
    String message = String.valueOf(error.getMessage()).toLowerCase(Locale.ROOT);
    return switch (error) {
      case ConnectException _, NoRouteToHostException _, UnknownHostException _ -> true;
      case UnresolvedAddressException _ -> true;
      case SSLHandshakeException _, SSLPeerUnverifiedException _ -> true;
      case SocketTimeoutException _ when message.equals("connect timed out") -> true;
      default -> CONNECT_TIMEOUTS.contains(error.getClass().getSimpleName())
          || message.startsWith("tunnel failed, got: ") // a proxy has refused CONNECT
          || message.startsWith("unable to tunnel through proxy");
    };
  }

  /** The text is stored with the task, and a URL's query can contain a key. */
  private static String excerpt(String text) {
    int characters = Math.min(text.codePointCount(0, text.length()), MAX_CHARACTERS);
    return URL_QUERY.matcher(text.substring(0, text.offsetByCodePoints(0, characters)))
        .replaceAll("$1").strip();
  }
}
