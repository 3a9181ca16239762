package dev.outrider.internal;

import java.security.SecureRandom;
import java.time.Instant;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Generates UUIDv7 IDs by method 3 of RFC 9562, section 6.2. The IDs ascend even if the clock
 * stands still or moves backward.
 */
final class IdGenerator {
  static final IdGenerator PROCESS = new IdGenerator();

  private static final long NANOS_PER_MILLI = 1_000_000;

  private final AtomicLong last = new AtomicLong();
  private final SecureRandom random = new SecureRandom();

  UUID next(Instant now) {
    long fraction = (now.getNano() % NANOS_PER_MILLI << 12) / NANOS_PER_MILLI;
    long time =
        last.accumulateAndGet(
            now.toEpochMilli() << 12 | fraction, (before, clock) -> Math.max(clock, before + 1));
    return new UUID(time >>> 12 << 16 | 0x7000 | time & 0xfff, random.nextLong() >>> 2 | 1L << 63);
  }
}
