package example.modulith;

import org.springframework.modulith.events.ApplicationModuleListener;
import org.springframework.stereotype.Component;

/** Listeners whose rows share the table with those of the externalizer. */
@Component
class Warehouse {
  /** Leaves the row of every fifth order incomplete. */
  @ApplicationModuleListener
  void ship(Events.OrderPlaced event) {
    if (event.order() % 5 == 0) {
      throw new IllegalStateException("out of stock");
    }
  }

  @ApplicationModuleListener
  void count(Events.StockReserved event) {}
}
