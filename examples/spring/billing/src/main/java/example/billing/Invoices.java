package example.billing;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.math.BigDecimal;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.stereotype.Component;

@Component
class Invoices {
  record OrderPlaced(long orderId, BigDecimal total) {}

  private final JdbcClient jdbc;
  private final ObjectMapper json;

  Invoices(JdbcClient jdbc, ObjectMapper json) {
    this.jdbc = jdbc;
    this.json = json;
  }

  void add(String message) throws IOException {
    var order = json.readValue(message, OrderPlaced.class);
    jdbc.sql("insert into invoices (order_id, total) values (?, ?)")
        .params(order.orderId(), order.total())
        .update();
  }
}
