package dev.outrider.internal;

import java.util.regex.Pattern;

/** Checks on strings. */
public final class Text {
  private static final Pattern TRACEPARENT =
      Pattern.compile(
          "(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(?:-.*)?",
          Pattern.DOTALL);

  private Text() {}

  /** Returns the size in UTF-8, or -1 if the string has an unpaired surrogate. */
  public static long utf8Length(String text) {
    long bytes = 0;
    for (int i = 0; i < text.length(); i++) {
      char c = text.charAt(i);
      if (!Character.isSurrogate(c)) {
        bytes += c < 0x80 ? 1 : c < 0x800 ? 2 : 3;
      } else if (++i < text.length() && Character.isSurrogatePair(c, text.charAt(i))) {
        bytes += 4;
      } else {
        return -1;
      }
    }
    return bytes;
  }

  static boolean hasControl(String text) {
    return text.chars().anyMatch(Character::isISOControl);
  }

  /** Follows W3C Trace Context: only versions after 00 may have more than four fields. */
  static boolean isTraceparent(String text) {
    long size = utf8Length(text);
    return TRACEPARENT.matcher(text).matches()
        && (size == 55 || !text.startsWith("00") && size > 55 && size <= 512 && !hasControl(text));
  }
}
