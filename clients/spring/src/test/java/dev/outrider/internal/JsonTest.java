package dev.outrider.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class JsonTest {
  @Test
  void acceptsJson() {
    assertThat(new String[] {"0", "-1.5E+3", "null", "[]", " { } ", "[[],{}]", "\"\\u00e9\\n\"",
        "{\"a\":[1,{\"b\":true}],\"c\":\"\"}", "[".repeat(9_000) + "]".repeat(9_000)})
        .allMatch(text -> Json.isValid(text.getBytes(UTF_8)));
  }

  @Test
  void refusesOtherText() {
    assertThat(new String[] {"", "01", "1.", "+1", "nul", "[", "]", "[1}", "[1 2]", "[,1]", "{1:2}",
        "{\"a\"}", "{\"a\":}", "{\"a\":1,}", "\"\\x\"", "\"\\u12\"", "\"\n\"", "\"a", "1,2",
        "[".repeat(100_000) + "]".repeat(100_000)})
        .noneMatch(text -> Json.isValid(text.getBytes(UTF_8)));
  }
}
