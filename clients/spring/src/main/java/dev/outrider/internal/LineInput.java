package dev.outrider.internal;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/** Reads a stream in which lines of UTF-8 alternate with bytes of a known length. */
public final class LineInput {
  private final InputStream stream;
  private byte[] buffer = new byte[1 << 16];
  private int start;
  private int end;

  /** Creates an instance for one thread. */
  public LineInput(InputStream stream) {
    this.stream = stream;
  }

  /**
   * Returns the next line without its line feed, or null at the end. It omits an incomplete last
   * line, which a killed process can leave.
   */
  public @Nullable String readLine() throws IOException {
    int length = 0;
    do {
      for (; start + length < end; length++) {
        if (buffer[start + length] == '\n') {
          String line = new String(buffer, start, length, StandardCharsets.UTF_8);
          start += length + 1;
          return line;
        }
      }
    } while (fill());
    return null;
  }

  private boolean fill() throws IOException {
    System.arraycopy(buffer, start, buffer, 0, end - start);
    end -= start;
    start = 0;
    if (end == buffer.length) {
      buffer = Arrays.copyOf(buffer, 2 * end);
    }
    int count = stream.read(buffer, end, buffer.length - end);
    end += Math.max(count, 0);
    return count >= 0;
  }

  /** Reads an exact number of bytes. */
  public byte[] readBytes(int size) throws IOException {
    byte[] bytes = new byte[size];
    int buffered = Math.min(size, end - start);
    System.arraycopy(buffer, start, bytes, 0, buffered);
    start += buffered;
    if (buffered < size && stream.readNBytes(bytes, buffered, size - buffered) < size - buffered) {
      throw new EOFException();
    }
    return bytes;
  }

  /** Discards an exact number of bytes. It reads them, because a pipe cannot seek. */
  public void skip(long size) throws IOException {
    long remaining = size;
    while (remaining > end - start) {
      remaining -= end - start;
      start = end;
      if (!fill()) {
        throw new EOFException();
      }
    }
    start += (int) remaining;
  }
}
