package dev.outrider.test;

import dev.outrider.PayloadCodec;
import dev.outrider.embedded.EmbeddedOutrider;
import dev.outrider.internal.TypeNames;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Waits for the work that a test has committed, and shows what was sent. */
public final class Delivery {
  private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(30);
  /** The wait for the work of earlier tests, which is ignored afterward. */
  private static final Duration EARLIER_TIMEOUT = Duration.ofSeconds(2);

  private final EmbeddedOutrider outrider;
  private final PayloadCodec codec;
  private final List<String> sent = new CopyOnWriteArrayList<>();
  private final List<String> remaining = new CopyOnWriteArrayList<>();
  private final List<String> failures = new CopyOnWriteArrayList<>();
  /** Describes the work from before the test method, until await has logged it. */
  private final List<String> ignored = new CopyOnWriteArrayList<>();
  /** The unfinished and failed rows that need no further warning. */
  private final Set<String> reported = ConcurrentHashMap.newKeySet();
  private volatile CompletableFuture<Boolean> settled = new CompletableFuture<>();
  private volatile boolean realDestinations;

  Delivery(ObjectProvider<EmbeddedOutrider> outrider, PayloadCodec codec) {
    this.outrider = outrider.getIfAvailable(() -> {
      throw new IllegalStateException("@AutoConfigureDelivery requires @SpringBootTest and embedded"
          + " mode: add outrider-spring-boot-embedded, and keep outrider.embedded.enabled");
    });
    this.codec = codec;
  }

  void useRealDestinations(boolean real) {
    realDestinations = real;
  }

  void begin() {
    sent.clear();
    outrider.startForTest(realDestinations, this::receive);
    ask(EARLIER_TIMEOUT, true);
    ignored.clear();
    events().stream().map(event -> "event " + event.getType()).distinct().forEach(ignored::add);
    Stream.concat(remaining.stream(), failures.stream())
        .filter(row -> !reported.contains(row)).forEach(ignored::add);
    sent.clear();
    failures.clear();
  }

  void end() {
    outrider.stop();
  }

  private void receive(String kind, String text) {
    switch (kind) {
      case "sent" -> sent.add(text);
      case "remaining" -> remaining.add(text);
      case "failure" -> failures.add(text);
      default -> settled.complete(true);
    }
  }

  private synchronized void ask(Duration timeout, boolean begin) {
    remaining.clear();
    failures.clear();
    settled = new CompletableFuture<>();
    outrider.send(Map.of("await_ms", timeout.toMillis(), "begin", begin));
    long limit = timeout.plus(DEFAULT_TIMEOUT).toMillis();
    if (!settled.completeOnTimeout(false, limit, TimeUnit.MILLISECONDS).join()) {
      throw new IllegalStateException("Outrider does not answer; see the log");
    }
  }

  /** Like {@link #await(Duration)}, for 30 seconds. */
  public Delivery await() {
    return await(DEFAULT_TIMEOUT);
  }

  /**
   * Waits until every committed task and event has finished or failed. It skips the delays of
   * retries and deferrals, and ignores work that is scheduled for later.
   *
   * @throws AssertionError after the timeout, with the rows that remain
   */
  public Delivery await(Duration timeout) {
    if (TransactionSynchronizationManager.isActualTransactionActive()) {
      throw new IllegalStateException(
          "Outrider delivers only what is committed; remove @Transactional from the test");
    }
    warnOfIgnoredWork();
    boolean outsideTest = !outrider.isRunning(); // as in a BeforeEach method
    outrider.startForTest(realDestinations, this::receive);
    try {
      ask(timeout, false);
    } finally {
      if (outsideTest) {
        end();
      }
    }
    reported.addAll(failures);
    reported.addAll(remaining);
    if (!remaining.isEmpty()) {
      throw new AssertionError("Unfinished after " + timeout.toMillis() + " ms:\n  "
          + String.join("\n  ", remaining));
    }
    return this;
  }

  private void warnOfIgnoredWork() {
    if (!ignored.isEmpty()) {
      LogFactory.getLog(Delivery.class).warn("await ignores this work from before the test method."
          + " In a nested Kotest spec, such as a BehaviorSpec, use SpringTestLifecycleMode.Root."
          + "\n  " + String.join("\n  ", ignored));
      reported.addAll(ignored);
      ignored.clear();
    }
  }

  /** Describes the tasks and events that had failed for good at the last {@link #await}. */
  public List<String> failures() {
    return List.copyOf(failures);
  }

  /** Returns the events that were sent during this test method, once for each destination. */
  public List<SentEvent> events() {
    return sent.stream().map(line -> new SentEvent(line, codec)).toList();
  }

  /**
   * Like {@link #events(String, Class)}, for the type that the class's {@link
   * dev.outrider.MessageType} names, or else its simple name.
   */
  public <T> List<T> events(Class<T> type) {
    return events(TypeNames.of(type), type);
  }

  /** Returns the decoded payloads of the events of a type, once each. */
  public <T> List<T> events(String type, Class<T> payloadClass) {
    var ids = new HashSet<String>();
    return events().stream()
        .filter(event -> event.getType().equals(type) && ids.add(event.getId()))
        .map(event -> event.payload(payloadClass))
        .toList();
  }
}
