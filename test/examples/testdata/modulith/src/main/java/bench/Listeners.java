package bench;

import bench.Application.OrderPlaced;
import dev.outrider.OutboxListener;
import org.springframework.context.annotation.Profile;
import org.springframework.modulith.events.ApplicationModuleListener;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;

/** Empty listeners. Those of Outrider get a transaction too, as those of Spring Modulith do. */
final class Listeners {
  private Listeners() {}

  @Component
  static class First {
    @OutboxListener(value = "first", from = OutboxListener.From.EARLIEST)
    @Transactional
    public void outrider(OrderPlaced event) {
      Application.CALLS.release();
    }

    @ApplicationModuleListener
    public void modulith(OrderPlaced event) {
      Application.CALLS.release();
    }
  }

  @Component
  @Profile("listeners3")
  static class Further {
    @OutboxListener(value = "second", from = OutboxListener.From.EARLIEST)
    @Transactional
    public void outriderSecond(OrderPlaced event) {
      Application.CALLS.release();
    }

    @OutboxListener(value = "third", from = OutboxListener.From.EARLIEST)
    @Transactional
    public void outriderThird(OrderPlaced event) {
      Application.CALLS.release();
    }

    @ApplicationModuleListener
    public void modulithSecond(OrderPlaced event) {
      Application.CALLS.release();
    }

    @ApplicationModuleListener
    public void modulithThird(OrderPlaced event) {
      Application.CALLS.release();
    }
  }
}
