package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.InvalidMessageException;
import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import dev.outrider.json.Jackson2Codec;
import dev.outrider.json.Jackson3Codec;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.DayOfWeek;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Date;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class RoundTripTest {
  record Numbers(int count, long id, float ratio, double score, BigDecimal amount, BigInteger big) {}

  record Times(Instant at, OffsetDateTime offset, ZonedDateTime zoned, LocalDateTime local, LocalDate day, Duration took, Date date) {}

  record Line(UUID id, String text, char mark, DayOfWeek weekday, Optional<String> note, byte[] bytes) {}

  sealed interface Shape {
    record Circle(int radius) implements Shape {}
  }

  static class Animal {
    public String name;
  }

  static class Dog extends Animal {
    public int tricks = 3;
  }

  /** JSON cannot carry each value of the last three components. */
  record Sample(Numbers numbers, Times times, List<Line> lines, Set<String> tags, Map<Long, Boolean> flags, Shape shape, Animal pet, Object any) {}

  static class Receiver {
    Sample received;

    @TaskHandler
    void receive(Sample sample) {
      received = sample;
    }
  }

  private final long seed = Long.getLong("seed", 1);
  private final Random random = new Random(seed);
  private final Receiver receiver = new Receiver();

  static Stream<PayloadCodec> codecs() {
    return Stream.of(new Jackson2Codec(), new Jackson3Codec());
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void arrivesEqualOrIsRefused(PayloadCodec codec) {
    var loopback = new Loopback(receiver, codec);
    int refused = 0;
    for (int i = 0; i < 200; i++) {
      Sample sent = sample();
      try {
        loopback.deliver(Task.of(sent));
      } catch (InvalidMessageException e) {
        assertThat(sent.shape != null || sent.pet instanceof Dog || sent.any != null).as("seed %d: %s for %s", seed, e, sent).isTrue();
        refused++;
        continue;
      }
      assertThat(receiver.received).as("seed %d, sample %d", seed, i).usingRecursiveComparison()
          .withEqualsForType(Numbers::equals, Numbers.class).withEqualsForType(Times::equals, Times.class).isEqualTo(sent);
    }
    assertThat(refused).isBetween(10, 150);
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void appliesTheDocumentedConversions(PayloadCodec codec) {
    var zoned = ZonedDateTime.of(2026, 1, 2, 3, 4, 5, 0, ZoneId.of("Asia/Seoul"));
    var times = new Times(null, null, zoned, null, null, null, null);
    new Loopback(receiver, codec).deliver(Task.of(new Sample(null, times, null, null, null, null, null,
        List.of(1L, DayOfWeek.MONDAY, new BigDecimal("19.90"), new BigDecimal("-12000000.00")))));

    assertThat(receiver.received.times.zoned).hasToString("2026-01-02T03:04:05+09:00");
    assertThat(receiver.received.any).isEqualTo(List.of(1, "MONDAY", 19.9, -1.2e7));
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void refusesTextThatTheHandlerCannotDecode(PayloadCodec codec) {
    var loopback = new Loopback(receiver, codec);
    for (String text : List.of("order-42", "null")) {
      assertThatThrownBy(() -> loopback.deliver(Task.of("Sample", text))).isInstanceOf(InvalidMessageException.class);
    }
    loopback.deliver(Task.of("Sample", "{\"any\": 1}"));
    assertThat(receiver.received.any).isEqualTo(1);
  }

  private Sample sample() {
    Animal pet = rarely(Dog::new);
    pet = pet == null ? new Animal() : pet;
    pet.name = text();
    Object any = rarely(() -> oneOf(text(), random.nextInt(), List.of(true, 0.5), Map.of("a", text()), Map.of(1, "a", "1", "b"),
        new BigDecimal(new BigInteger(90, random).setBit(90), 20)));
    return new Sample(numbers(), times(), list(this::line), new HashSet<>(list(this::text)), Map.of(random.nextLong(), true, 0L, false),
        rarely(() -> new Shape.Circle(1)), pet, any);
  }

  private Numbers numbers() {
    return new Numbers(random.nextInt(), oneOf(random.nextLong(), Long.MIN_VALUE), Float.intBitsToFloat(random.nextInt()),
        oneOf(Double.longBitsToDouble(random.nextLong()), -0.0, Double.NaN, Double.NEGATIVE_INFINITY),
        new BigDecimal(new BigInteger(random.nextInt(100), random), random.nextInt(-3, 30)), new BigInteger(100, random).negate());
  }

  private Times times() {
    Instant at = Instant.ofEpochSecond(random.nextLong(-2_000_000_000L, 200_000_000_000L), oneOf(0, random.nextInt(1_000_000_000)));
    OffsetDateTime offset = at.atOffset(ZoneOffset.ofTotalSeconds(900 * random.nextInt(-48, 57)));
    return new Times(at, offset, offset.toZonedDateTime(), offset.toLocalDateTime(), offset.toLocalDate(),
        Duration.ofNanos(random.nextLong()), new Date(at.toEpochMilli()));
  }

  private Line line() {
    byte[] bytes = new byte[random.nextInt(5)];
    random.nextBytes(bytes);
    return new Line(new UUID(random.nextLong(), random.nextLong()), oneOf(text(), null), (char) random.nextInt(0x10000),
        oneOf(DayOfWeek.values()), Optional.ofNullable(rarely(this::text)), bytes);
  }

  private String text() {
    return String.join("", list(() -> oneOf("a", " ", "\"", "\\", "\0", "\n", "é", "김", "🎉", "\ud800", "null", "1")));
  }

  private <T> List<T> list(Supplier<T> element) {
    return new ArrayList<>(Stream.generate(element).limit(random.nextInt(4)).toList());
  }

  private <T> T rarely(Supplier<T> value) {
    return random.nextInt(6) == 0 ? value.get() : null;
  }

  @SafeVarargs
  private <T> T oneOf(T... values) {
    return values[random.nextInt(values.length)];
  }
}
