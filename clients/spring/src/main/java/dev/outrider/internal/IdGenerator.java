package dev.outrider.internal;

import java.security.SecureRandom;
import java.time.Instant;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Generates UUIDv7 IDs by method 3 of RFC 9562, section 6.2. The IDs ascend even if the clock
 * stands still or moves backward.
 *
 * <p>The last 62 bits are a hash of the timestamp and a secure random seed. They make an ID unique
 * across processes, but not secret. The seed changes every second, so that processes restored from
 * one snapshot do not share it.
 */
final class IdGenerator {
  static final IdGenerator PROCESS = new IdGenerator();

  private static final long NANOS_PER_MILLI = 1_000_000;

  private record Seed(long second, long value) {}

  private final AtomicLong last = new AtomicLong();
  private final SecureRandom random = new SecureRandom();
  private volatile Seed seed = new Seed(Long.MIN_VALUE, 0);

  UUID next(Instant now) {
    long fraction = (now.getNano() % NANOS_PER_MILLI << 12) / NANOS_PER_MILLI;
    long time =
        last.accumulateAndGet(
            now.toEpochMilli() << 12 | fraction, (before, clock) -> Math.max(clock, before + 1));
    long hash = new SplittableRandom(seed(now.getEpochSecond()) + time).nextLong();
    return new UUID(time >>> 12 << 16 | 0x7000 | time & 0xfff, hash >>> 2 | 1L << 63);
  }

  private long seed(long second) {
    Seed current = seed;
    if (current.second() != second) {
      current = new Seed(second, random.nextLong());
      seed = current;
    }
    return current.value();
  }
}
