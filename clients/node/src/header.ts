import { isUtf8 } from "node:buffer";

/** Reports whether HTTP allows a header name. */
export function isHeaderName(name: string): boolean {
  return /^[\w!#$%&'*+.^`|~-]+$/.test(name);
}

/** Reports whether an HTTP header can carry a value unchanged, as UTF-8. */
export function isHeaderValue(value: string): boolean {
  return !/^[ \t]|[ \t]$|[^\t -~\x80-\u{10ffff}]/u.test(value);
}

/** Header values as text. The class Headers cannot hold them, because it represents each byte as one character. */
export class TextHeaders extends Map<string, string> {
  /** Decodes values as UTF-8. A value that is not valid UTF-8 is read as Latin-1. */
  constructor(headers: Iterable<[string, string]>) {
    super();
    for (const [name, value] of headers) {
      const bytes = Buffer.from(value, "latin1");
      this.set(name, isUtf8(bytes) ? bytes.toString() : value);
    }
  }

  override get(name: string): string | undefined {
    return super.get(name.toLowerCase());
  }

  override has(name: string): boolean {
    return super.has(name.toLowerCase());
  }
}
