package dev.outrider.app;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.TestDatabase;
import dev.outrider.app.Shop.OrderPlaced;
import dev.outrider.app.Shop.Orders;
import dev.outrider.app.Shop.Purchase;
import dev.outrider.app.Shop.SendReceipt;
import dev.outrider.test.AutoConfigureOutbox;
import dev.outrider.test.RecordedMessages;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.autoconfigure.orm.jpa.DataJpaTest;
import org.springframework.context.annotation.Import;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

@DataJpaTest(showSql = false)
@AutoConfigureOutbox
@Import(Orders.class)
class SliceTest {
  @Autowired Orders orders;
  @Autowired RecordedMessages messages;

  @DynamicPropertySource
  static void configure(DynamicPropertyRegistry registry) {
    Shop.configure(registry);
    registry.add("spring.test.database.replace", () -> "none");
  }

  @Test
  void seesOnlyTheRowsOfItsTransaction() {
    TestDatabase.shared(TestDatabase.Server.POSTGRES).jdbc().update(
        "insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('other', '1', 'Committed')");
    orders.place(new Purchase(42, 7));

    assertThat(messages).hasEvent("order", 42, new OrderPlaced(42, 7)).hasTask(new SendReceipt(42));
    assertThat(messages.events()).map(event -> event.payload(String.class)).containsExactly("{\"order_id\":42,\"total\":7}");
  }
}
