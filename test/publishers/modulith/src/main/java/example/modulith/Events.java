package example.modulith;

import java.math.BigDecimal;
import java.time.Instant;
import org.springframework.modulith.events.Externalized;

/** The shop's events. Each test has its own topics, so their prefix is a property. */
final class Events {
  private static final String PREFIX = "#{@environment.getProperty('topic')}";

  private Events() {}

  @Externalized(PREFIX + ".placed::#{customer()}")
  public record OrderPlaced(long order, String customer, BigDecimal total, Instant at) {}

  @Externalized(PREFIX + ".paid::#{'order-' + order()}")
  public record OrderPaid(long order, String note) {}

  /** Only the application receives this event. */
  public record StockReserved(long order) {}
}
