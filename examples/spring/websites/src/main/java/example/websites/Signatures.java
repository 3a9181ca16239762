package example.websites;

import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.Base64;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpStatus;
import org.springframework.stereotype.Component;
import org.springframework.web.server.ResponseStatusException;

/** Verifies Standard Webhooks signatures. */
@Component
class Signatures {
  private static final long TOLERANCE_SECONDS = 300;

  private final SecretKeySpec key;

  Signatures(@Value("${webhook.secret}") String secret) {
    byte[] bytes = Base64.getDecoder().decode(secret.replaceFirst("^whsec_", ""));
    key = new SecretKeySpec(bytes, "HmacSHA256");
  }

  /** Returns the signed ID, or ends the request with status 401. */
  String verify(HttpHeaders headers, byte[] body) throws GeneralSecurityException {
    String id = headers.getFirst("webhook-id");
    String timestamp = headers.getFirst("webhook-timestamp");
    String signatures = headers.getFirst("webhook-signature");
    if (id != null && signatures != null && isRecent(timestamp)) {
      byte[] expected = utf8(sign(id, timestamp, body));
      for (String signature : signatures.split(" ")) { // several while a key is rotated
        if (MessageDigest.isEqual(expected, utf8(signature))) {
          return id;
        }
      }
    }
    throw new ResponseStatusException(HttpStatus.UNAUTHORIZED, "invalid signature");
  }

  private String sign(String id, String timestamp, byte[] body) throws GeneralSecurityException {
    Mac mac = Mac.getInstance(key.getAlgorithm());
    mac.init(key);
    mac.update(utf8(id + "." + timestamp + "."));
    return "v1," + Base64.getEncoder().encodeToString(mac.doFinal(body));
  }

  private static boolean isRecent(String timestamp) {
    return timestamp != null
        && timestamp.matches("[0-9]{1,12}")
        && Math.abs(Instant.now().getEpochSecond() - Long.parseLong(timestamp)) < TOLERANCE_SECONDS;
  }

  private static byte[] utf8(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
