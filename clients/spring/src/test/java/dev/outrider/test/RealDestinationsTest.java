package dev.outrider.test;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import dev.outrider.Outbox;
import dev.outrider.OutboxListener;
import dev.outrider.TestDatabase;
import dev.outrider.task.TaskOutcome;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.support.TransactionTemplate;

@SpringBootTest(classes = RealDestinationsTest.Application.class, webEnvironment = SpringBootTest.WebEnvironment.NONE,
    properties = {"outrider.migrations.enabled=true", "outrider.embedded.enabled=true", "outrider.destinations.hook.http.allow=127.0.0.1/32"})
@AutoConfigureDelivery(realDestinations = true)
class RealDestinationsTest {
  private static final List<String> RECEIVED = new CopyOnWriteArrayList<>();
  private static TestDatabase db;
  private static HttpServer webhook;

  record Placed(int id) {}

  @EnableAutoConfiguration
  static class Application {
    @OutboxListener("view")
    TaskOutcome view(Placed placed) {
      RECEIVED.add("view " + placed.id());
      return placed.id() == 2 ? TaskOutcome.fail("unknown order") : TaskOutcome.complete();
    }
  }

  @DynamicPropertySource
  static void configure(DynamicPropertyRegistry registry) throws IOException {
    db = TestDatabase.empty(TestDatabase.Server.POSTGRES);
    db.register(registry);
    webhook = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0, "/", exchange -> {
      RECEIVED.add(new String(exchange.getRequestBody().readAllBytes(), UTF_8));
      exchange.sendResponseHeaders(204, -1);
    });
    webhook.start();
    registry.add("outrider.embedded.binary", () -> TestDatabase.environment("OUTRIDER_BIN"));
    registry.add("outrider.destinations.hook.to", () -> "http://127.0.0.1:" + webhook.getAddress().getPort());
    registry.add("outrider.destinations.hook.http.secrets", () -> "whsec_" + "c2Vj".repeat(8));
  }

  @AfterAll
  static void close() {
    webhook.stop(0);
    db.close();
  }

  @Test
  void waitsForListenersAndRealDestinations(@Autowired Outbox outbox, @Autowired TransactionTemplate transaction, @Autowired Delivery delivery) {
    transaction.executeWithoutResult(status -> List.of(1, 2).forEach(id -> outbox.publish("order", id, new Placed(id))));
    assertThat(delivery.await().failures()).singleElement().asString().contains("unknown order");
    assertThat(RECEIVED).containsExactlyInAnyOrder("view 1", "view 2", "{\"id\":1}", "{\"id\":2}");
  }
}
