package example.orders;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.test.AutoConfigureDelivery;
import dev.outrider.test.Delivery;
import java.math.BigDecimal;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest(properties = "spring.kafka.listener.auto-startup=false")
@AutoConfigureDelivery
class OrderTest {
  @Test
  void sendsTheOrder(@Autowired OrderController orders, @Autowired Delivery delivery) {
    OrderPlaced placed = orders.place("acme", new BigDecimal("12.50"));
    assertThat(delivery.await().events(OrderPlaced.class)).containsExactly(placed);
  }
}
