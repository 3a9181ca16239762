package dev.outrider;

/**
 * The limits for events and tasks. Sizes are in bytes of UTF-8. Except for {@code maxKey}, -1
 * means no limit.
 */
public record Limits(
    long maxPayload, int maxKey, int maxType, int maxHeaders, long maxHeaderBytes) {
  /** The bytes that fit into a PostgreSQL index entry and into the text columns on MySQL. */
  public static final int LARGEST_KEY = 2048;

  public static final Limits DEFAULT = new Limits(1 << 20, 512, 255, 64, 16 << 10);

  /** Validates the limits. */
  public Limits {
    if (maxKey < 1 || maxKey > LARGEST_KEY) {
      throw new IllegalArgumentException(
          "outrider.limits.max-key: " + maxKey + " is not between 1 and " + LARGEST_KEY);
    }
    requireLimit("max-payload", maxPayload);
    requireLimit("max-type", maxType);
    requireLimit("max-headers", maxHeaders);
    requireLimit("max-header-bytes", maxHeaderBytes);
  }

  private static void requireLimit(String name, long value) {
    if (value < 1 && value != -1) {
      throw new IllegalArgumentException(
          "outrider.limits." + name + ": " + value + " is not positive; -1 means no limit");
    }
  }
}
