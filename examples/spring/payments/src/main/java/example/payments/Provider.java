package example.payments;

import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.HttpMethod;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.stereotype.Component;
import org.springframework.web.client.RestClient;

/** The API that charges cards and sends mail. It acts once for each ID. */
@Component
class Provider {
  private final RestClient api;

  Provider(@Value("${provider.url}") String url) {
    var requests = new JdkClientHttpRequestFactory();
    requests.setReadTimeout(Duration.ofMinutes(5));
    api = RestClient.builder().baseUrl(url).requestFactory(requests).build();
  }

  /** Returns false if the card was declined, or if the charge was canceled. */
  boolean charge(String id, Object charge) {
    return isAccepted(api.put().uri("/charges/{id}", id).body(charge));
  }

  /** Prevents any later charge with the ID. Returns false if the card has already been charged. */
  boolean cancel(String id) {
    return isAccepted(api.method(HttpMethod.DELETE).uri("/charges/{id}", id));
  }

  void mail(String id, Object message) {
    api.put().uri("/mails/{id}", id).body(message).retrieve().toBodilessEntity();
  }

  /** Status 409 is a refusal. Other errors throw, so that the task is retried. */
  private static boolean isAccepted(RestClient.RequestBodySpec request) {
    return request.retrieve().onStatus(status -> status.value() == 409, (_, _) -> {})
        .toBodilessEntity().getStatusCode().is2xxSuccessful();
  }
}
