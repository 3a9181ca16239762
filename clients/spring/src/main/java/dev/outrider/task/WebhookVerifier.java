package dev.outrider.task;

import dev.outrider.task.InvalidSignatureException.Reason;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.time.Clock;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.springframework.http.HttpHeaders;

/** Verifies the signatures of Outrider's HTTP requests. It is safe for concurrent use. */
public final class WebhookVerifier {
  private static final long TOLERANCE_SECONDS = 300;
  private static final Pattern TIMESTAMP = Pattern.compile("[0-9]{1,18}");
  private static final Pattern BASE64 = Pattern.compile("[A-Za-z0-9+/]{43}=|[A-Za-z0-9+/]{86}==");

  private final List<VerificationKey> keys;
  private final Clock clock;

  /**
   * Accepts requests that match one of the secrets ({@code whsec_}) or public keys ({@code whpk_}).
   *
   * @throws IllegalArgumentException if there is none, or one is malformed
   */
  public WebhookVerifier(String... secrets) {
    this(List.of(secrets), Clock.systemUTC());
  }

  /** Creates a verifier that compares timestamps with the given clock. */
  public WebhookVerifier(List<String> secrets, Clock clock) {
    if (secrets.isEmpty()) {
      throw new IllegalArgumentException("at least one secret is required");
    }
    this.keys = secrets.stream().map(VerificationKey::parse).toList();
    this.clock = clock;
  }

  /**
   * Verifies an event webhook and returns the event ID. The signature covers no other header.
   *
   * @param body the bytes as received
   * @throws InvalidSignatureException if the request is unsigned, stale or wrongly signed
   */
  public String verify(HttpHeaders headers, byte[] body) {
    String id = required(headers::getFirst, "Webhook-Id");
    String timestamp = required(headers::getFirst, "Webhook-Timestamp");
    String signatures = required(headers::getFirst, "Webhook-Signature");
    check(signatures, timestamp, id + "." + timestamp + ".", body);
    return decode(id);
  }

  /** Verifies a task request, whose headers the server has decoded as Latin-1. */
  void verifyTask(Function<String, @Nullable String> headers, byte[] body) {
    String signatures = required(headers, "Outrider-Signature");
    String timestamp = required(headers, "Webhook-Timestamp");
    String prefix =
        String.join(
            "\n",
            "outrider-task",
            required(headers, "Webhook-Id"),
            timestamp,
            Objects.requireNonNullElse(headers.apply("Outrider-Type"), ""),
            Objects.requireNonNullElse(headers.apply("Outrider-Aggregate-Id"), ""),
            Objects.requireNonNullElse(headers.apply("Outrider-Aggregate-Id-Encoded"), ""),
            "");
    check(signatures, timestamp, prefix, body);
  }

  /** Verifies a probe or a cancellation, which have no body. */
  void verifyOptions(String purpose, Function<String, @Nullable String> headers) {
    String signatures = required(headers, "Outrider-Signature");
    String timestamp = required(headers, "Webhook-Timestamp");
    String id = required(headers, "Webhook-Id");
    check(signatures, timestamp, purpose + "\n" + id + "\n" + timestamp + "\n", new byte[0]);
  }

  /** Restores a UTF-8 header value that the server has decoded as Latin-1. */
  static String decode(String value) {
    return new String(value.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
  }

  private static String required(Function<String, @Nullable String> headers, String name) {
    String value = headers.apply(name);
    if (value == null || value.isEmpty()) {
      throw new InvalidSignatureException(
          Reason.UNSIGNED,
          "no signature: the header " + name + " is missing; set http.secrets in Outrider");
    }
    return value;
  }

  private void check(String signatures, String timestamp, String prefix, byte[] body) {
    if (!TIMESTAMP.matcher(timestamp).matches()
        || Math.abs(clock.instant().getEpochSecond() - Long.parseLong(timestamp))
            > TOLERANCE_SECONDS) {
      throw new InvalidSignatureException(
          Reason.STALE, "the timestamp is not within 5 minutes of the application's clock");
    }
    byte[] signed = prefix.getBytes(StandardCharsets.ISO_8859_1);
    try {
      for (VerificationKey key : keys) {
        if (key.matchesAny(ofVersion(key.version(), signatures), signed, body)) {
          return;
        }
      }
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this JVM cannot verify signatures", e);
    }
    throw new InvalidSignatureException(
        Reason.MISMATCH, "the signature matches none of the application's secrets");
  }

  private static List<byte[]> ofVersion(String version, String header) {
    var signatures = new ArrayList<byte[]>();
    for (String entry : header.split(" ")) {
      String[] parts = entry.split(",", 2);
      if (parts.length == 2 && parts[0].equals(version) && BASE64.matcher(parts[1]).matches()) {
        signatures.add(Base64.getDecoder().decode(parts[1]));
      }
    }
    return signatures;
  }
}
