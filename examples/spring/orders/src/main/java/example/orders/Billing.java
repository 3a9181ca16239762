package example.orders;

import dev.outrider.inbox.Idempotent;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.stereotype.Component;
import org.springframework.util.backoff.FixedBackOff;
import tools.jackson.databind.json.JsonMapper;

/** An idempotent consumer. It would normally be a separate service with its own database. */
@Component
class Billing {
  private final JdbcClient jdbc;
  private final JsonMapper json;

  Billing(JdbcClient jdbc, JsonMapper json) {
    this.jdbc = jdbc;
    this.json = json;
  }

  @KafkaListener(topics = "${topic:order-events}")
  @Idempotent("billing")
  void bill(String message) {
    var order = json.readValue(message, OrderPlaced.class);
    jdbc.sql("insert into invoices (order_id, total) values (?, ?)")
        .params(order.orderId(), order.total())
        .update();
  }

  /** Retries without limit. The default handler drops a message after ten failures. */
  @Bean
  static DefaultErrorHandler errorHandler() {
    return new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
  }
}
