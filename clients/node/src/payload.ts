import { isAnyArrayBuffer } from "node:util/types";

export const JSON_TYPE = "application/json";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns a view of a binary value, or undefined for any other value. */
export function asBuffer(value: unknown): Buffer | undefined {
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return isAnyArrayBuffer(value) ? Buffer.from(value) : undefined;
}

/** Parses JSON, and throws on invalid UTF-8 instead of replacing it. */
export function parseJson(body: Uint8Array): unknown {
  return JSON.parse(utf8.decode(body));
}

/** Returns parsed JSON (undefined if empty), a string for `text/*`, or else the bytes. Throws if the body does not match its type. */
export function decodePayload(body: Buffer, contentType: string): unknown {
  if (/^[^;]*[/+]json\s*(;|$)/i.test(contentType)) return body.length === 0 ? undefined : parseJson(body);
  return /^text\//i.test(contentType) ? utf8.decode(body) : body;
}
