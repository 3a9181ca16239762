package dev.outrider.internal;

import java.util.regex.Pattern;

/** Checks on strings. */
public final class Text {
  private static final Pattern TRACEPARENT =
      Pattern.compile(
          "(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(?:-.*)?",
          Pattern.DOTALL);
  private static final Pattern HEADER_NAME = Pattern.compile("[A-Za-z0-9!#$%&'*+.^_`|~-]+");
  private static final Pattern NOT_A_HEADER_VALUE =
      Pattern.compile("[\\x00-\\x08\\x0a-\\x1f\\x7f]|\\A[ \\t]|[ \\t]\\z");

  private Text() {}

  /** Reports whether HTTP allows a header name. */
  public static boolean isHeaderName(String name) {
    return HEADER_NAME.matcher(name).matches();
  }

  /** Reports whether an HTTP header can carry a value unchanged, as UTF-8. */
  public static boolean isHeaderValue(String value) {
    return !NOT_A_HEADER_VALUE.matcher(value).find();
  }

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
    for (int i = 0; i < text.length(); i++) {
      if (Character.isISOControl(text.charAt(i))) {
        return true;
      }
    }
    return false;
  }

  /** Follows W3C Trace Context: only versions after 00 may have more than four fields. */
  static boolean isTraceparent(String text) {
    long size = utf8Length(text);
    return TRACEPARENT.matcher(text).matches()
        && (size == 55 || !text.startsWith("00") && size > 55 && size <= 512 && !hasControl(text));
  }
}
