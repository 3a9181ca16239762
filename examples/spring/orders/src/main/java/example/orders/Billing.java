package example.orders;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.util.backoff.FixedBackOff;

/** An idempotent consumer. It would normally be a separate service with its own database. */
@Component
class Billing {
  private final JdbcClient jdbc;
  private final ObjectMapper json;

  Billing(JdbcClient jdbc, ObjectMapper json) {
    this.jdbc = jdbc;
    this.json = json;
  }

  /** Reads the event ID from the record, because Spring Messaging reserves the header "id". */
  @KafkaListener(topics = "${topic:order-events}")
  @Transactional(rollbackFor = Exception.class)
  void bill(ConsumerRecord<String, String> message) throws JsonProcessingException {
    var eventId = new String(message.headers().lastHeader("id").value(), StandardCharsets.UTF_8);
    int inserted = jdbc
        .sql("insert into inbox_events (consumer, event_id) values (?, ?) on conflict do nothing")
        .params("billing", eventId)
        .update();
    if (inserted == 0) {
      return;
    }
    var order = json.readValue(message.value(), OrderPlaced.class);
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
