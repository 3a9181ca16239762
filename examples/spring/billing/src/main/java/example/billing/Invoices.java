package example.billing;

import java.math.BigDecimal;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.stereotype.Component;
import tools.jackson.databind.json.JsonMapper;

@Component
class Invoices {
  record OrderPlaced(long orderId, BigDecimal total) {}

  private final JdbcClient jdbc;
  private final JsonMapper json;

  Invoices(JdbcClient jdbc, JsonMapper json) {
    this.jdbc = jdbc;
    this.json = json;
  }

  void add(String message) {
    var order = json.readValue(message, OrderPlaced.class);
    jdbc.sql("insert into invoices (order_id, total) values (?, ?)")
        .params(order.orderId(), order.total())
        .update();
  }
}
