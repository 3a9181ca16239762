import { isUtf8 } from "node:buffer";
import type { HeaderFields } from "./exchange.js";

/** Reports whether HTTP allows a header name. */
export function isHeaderName(name: string): boolean {
  return /^[\w!#$%&'*+.^`|~-]+$/.test(name);
}

/** Reports whether an HTTP header can carry a value unchanged, as UTF-8. */
export function isHeaderValue(value: string): boolean {
  return !/^[ \t]|[ \t]$|[^\t -~\x80-\u{10ffff}]/u.test(value);
}

/** Decodes values as UTF-8, because the class Headers represents each byte as one character. A value that is not valid UTF-8 is read as Latin-1. */
export function decodeHeaders(headers: Headers): HeaderFields {
  return Object.fromEntries(
    Array.from(headers, ([name, value]) => {
      const bytes = Buffer.from(value, "latin1");
      return [name, isUtf8(bytes) ? bytes.toString() : value];
    }),
  );
}

/** Header values as text, with case-insensitive names. */
export class TextHeaders extends Map<string, string> {
  /** @param fields has names in lower case */
  constructor(fields: HeaderFields) {
    super();
    for (const name of Object.keys(fields)) this.set(name, fields[name] ?? "");
  }

  override get(name: string): string | undefined {
    return super.get(name.toLowerCase());
  }

  override has(name: string): boolean {
    return super.has(name.toLowerCase());
  }
}
