package dev.outrider.internal;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The JSON handling that must work without Jackson and regardless of its configuration. */
public final class Json {
  private static final Pattern SCALAR =
      Pattern.compile("true|false|null|-?(?:0|[1-9]\\d*+)(?:\\.\\d++)?(?:[eE][+-]?\\d++)?");
  private static final Pattern ESCAPE = Pattern.compile("[\"\\\\/bfnrt]|u\\p{XDigit}{4}");
  private static final Pattern ESCAPED = Pattern.compile("\\\\(" + ESCAPE + ")");
  private static final int MAX_DEPTH = 10_000;

  private final String text;
  private int position;

  private Json(String text) {
    this.text = text;
  }

  /** Writes a map of strings as a JSON object. */
  public static String object(Map<String, String> members) {
    var out = new StringBuilder("{");
    members.forEach((name, value) -> {
      quote(out.append(out.length() > 1 ? "," : ""), name);
      quote(out.append(':'), value);
    });
    return out.append('}').toString();
  }

  /** Writes a tree of maps, lists, strings, numbers and booleans. */
  public static String of(Object value) {
    if (value instanceof Map<?, ?> members) {
      return members.entrySet().stream()
          .map(member -> quoted(member.getKey().toString()) + ":" + of(member.getValue()))
          .collect(Collectors.joining(",", "{", "}"));
    }
    if (value instanceof List<?> items) {
      return items.stream().map(Json::of).collect(Collectors.joining(",", "[", "]"));
    }
    return value instanceof String text ? quoted(text) : value.toString();
  }

  /** Writes a JSON string. */
  public static String quoted(String value) {
    var out = new StringBuilder();
    quote(out, value);
    return out.toString();
  }

  private static void quote(StringBuilder out, String value) {
    out.append('"');
    for (int i = 0; i < value.length(); i++) {
      char c = value.charAt(i);
      if (c < ' ') {
        out.append("\\u").append(HexFormat.of().toHexDigits(c));
      } else {
        out.append(c == '"' || c == '\\' ? "\\" : "").append(c);
      }
    }
    out.append('"');
  }

  /** Reports whether the bytes are exactly one JSON value in UTF-8. */
  static boolean isValid(byte[] bytes) {
    try {
      var decoded = StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes));
      return new Json(decoded.toString()).document();
    } catch (CharacterCodingException e) {
      return false;
    }
  }

  /** Reads the strings and booleans of a JSON object. The result is empty for any other input. */
  public static Map<String, Object> members(byte[] bytes) {
    var members = new HashMap<String, Object>();
    var json = new Json(new String(bytes, StandardCharsets.UTF_8));
    boolean more = isValid(bytes) && json.accept('{') && !json.peek('}');
    for (; more; more = json.accept(',')) {
      String name = unquote(json.next());
      json.accept(':');
      String value = json.next();
      if (value.startsWith("\"")) {
        members.put(name, unquote(value));
      } else if (value.equals("true") || value.equals("false")) {
        members.put(name, Boolean.valueOf(value));
      }
    }
    return members;
  }

  /** Reads a valid JSON object whose members are strings, integers or such objects. */
  public static Map<String, Object> parse(String text) {
    return new Json(text).readObject();
  }

  private Map<String, Object> readObject() {
    var members = new HashMap<String, Object>();
    for (boolean more = accept('{') && !peek('}'); more; more = accept(',')) {
      String name = readString();
      accept(':');
      members.put(name, peek('{') ? readObject() : peek('"') ? readString() : readOther());
    }
    accept('}');
    return members;
  }

  private String readString() {
    skipSpace();
    int start = position;
    string();
    return text.indexOf('\\', start, position) < 0
        ? text.substring(start + 1, position - 1)
        : unquote(text.substring(start, position));
  }

  /** Returns an integer, or the text of any other value. */
  private Object readOther() {
    String value = next();
    try {
      return Long.valueOf(value);
    } catch (NumberFormatException e) {
      return value;
    }
  }

  /** Returns the text of the next value of a valid document. */
  private String next() {
    int start = position;
    value();
    return text.substring(start, position).strip();
  }

  private static String unquote(String quoted) {
    return ESCAPED.matcher(quoted.substring(1, quoted.length() - 1)).replaceAll(escape -> {
      String code = escape.group(1);
      return Matcher.quoteReplacement(
          code.length() > 1 ? Character.toString(Integer.parseInt(code.substring(1), 16))
          : code.equals("/") ? code : escape.group().translateEscapes());
    });
  }

  private boolean document() {
    boolean valid = value();
    skipSpace();
    return valid && position == text.length();
  }

  /** Uses an explicit stack of closing brackets, so that deep nesting cannot overflow the JVM's. */
  private boolean value() {
    var open = new StringBuilder();
    do {
      boolean member = !open.isEmpty() && open.charAt(open.length() - 1) == '}';
      if (member && !(string() && accept(':'))) {
        return false;
      }
      char closing = accept('{') ? '}' : accept('[') ? ']' : 0;
      if (closing != 0 && !accept(closing)) {
        open.append(closing);
      } else if (closing == 0 && !(peek('"') ? string() : match(SCALAR)) || !endValue(open)) {
        return false;
      }
    } while (!open.isEmpty() && open.length() <= MAX_DEPTH);
    return open.isEmpty();
  }

  private boolean endValue(StringBuilder open) {
    while (!open.isEmpty() && accept(open.charAt(open.length() - 1))) {
      open.setLength(open.length() - 1);
    }
    return open.isEmpty() || accept(',');
  }

  private boolean string() {
    if (!accept('"')) {
      return false;
    }
    while (position < text.length()) {
      char c = text.charAt(position++);
      if (c == '"') {
        return true;
      }
      if (c < ' ' || c == '\\' && !match(ESCAPE)) {
        return false;
      }
    }
    return false;
  }

  private boolean match(Pattern pattern) {
    Matcher matcher = pattern.matcher(text).region(position, text.length());
    boolean found = matcher.lookingAt();
    position = found ? matcher.end() : position;
    return found;
  }

  private boolean accept(char c) {
    boolean found = peek(c);
    position += found ? 1 : 0;
    return found;
  }

  private boolean peek(char c) {
    skipSpace();
    return position < text.length() && text.charAt(position) == c;
  }

  private void skipSpace() {
    while (position < text.length() && " \t\r\n".indexOf(text.charAt(position)) >= 0) {
      position++;
    }
  }
}
