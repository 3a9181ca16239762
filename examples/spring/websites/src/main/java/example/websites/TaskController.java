package example.websites;

import java.security.GeneralSecurityException;
import java.util.UUID;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.HttpClientErrorException;
import org.springframework.web.client.RestClient;

/** Runs one task per request. Outrider does the claiming, pacing and retrying. */
@RestController
class TaskController {
  private final Websites websites;
  private final Signatures signatures;
  private final RestClient classifier;

  TaskController(
      Websites websites,
      Signatures signatures,
      RestClient.Builder client,
      @Value("${classifier.url}") String classifierUrl) {
    this.websites = websites;
    this.signatures = signatures;
    this.classifier = client.baseUrl(classifierUrl).build();
  }

  /** Not transactional, so no connection is held during the slow call. */
  @PostMapping("/tasks/classify")
  void classify(@RequestHeader HttpHeaders headers, @RequestBody byte[] body)
      throws GeneralSecurityException {
    String taskId = signatures.verify(headers, body);
    Website website = websites.ofTask(UUID.fromString(taskId));
    if (website == null || website.isClassified()) {
      return;
    }
    String category = classifier.post()
        .header("Idempotency-Key", taskId)
        .body(website.url())
        .retrieve()
        .body(String.class);
    websites.setCategory(website, category);
  }

  /** Passes the API's rate limit on, so that the task is deferred without using an attempt. */
  @ExceptionHandler
  ResponseEntity<Void> defer(HttpClientErrorException.TooManyRequests e) {
    var retryAfter = e.getResponseHeaders().getOrEmpty(HttpHeaders.RETRY_AFTER);
    return ResponseEntity.status(HttpStatus.TOO_MANY_REQUESTS)
        .header(HttpHeaders.RETRY_AFTER, retryAfter.toArray(String[]::new))
        .build();
  }
}
