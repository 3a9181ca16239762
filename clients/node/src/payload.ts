import { isAnyArrayBuffer, isDate } from "node:util/types";
import { messageOf } from "./errors.js";

export const JSON_TYPE = "application/json";

type Omitted = undefined | symbol | ((...args: never[]) => unknown);

/** The type of a value after JSON.stringify and JSON.parse. For example, a Date becomes a string. */
export type Jsonify<T> = unknown extends T
  ? T
  : T extends { toJSON(): infer Json }
    ? Jsonify<Json>
    : T extends string | number | boolean | null | undefined
      ? T
      : T extends Omitted | bigint | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
        ? never
        : T extends readonly unknown[]
          ? { [Index in keyof T]: Element<T[Index]> }
          : { [Key in keyof T as Key extends symbol ? never : unknown extends T[Key] ? Key : [T[Key]] extends [Omitted] ? never : Key]: Jsonify<T[Key]> };

type Element<T> = T extends Omitted ? null : Jsonify<T>;

/** The type in which a handler receives a payload that was enqueued as T. */
export type Received<T> = unknown extends T ? T : T extends ArrayBufferView | ArrayBufferLike ? Buffer : Jsonify<T>;

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns a view of a binary value, or undefined for any other value. */
export function asBuffer(value: unknown): Buffer | undefined {
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return isAnyArrayBuffer(value) ? Buffer.from(value) : undefined;
}

/** Like JSON.stringify, but throws on values whose content it would lose. */
export function stringifyJson(value: unknown): string {
  return JSON.stringify(value, refuseLoss);
}

function refuseLoss(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const lost = value === null && isDate(this[key]) ? "an invalid Date" : lostValue(value);
  if (lost) throw new TypeError(`${key === "" ? "it" : `the member ${JSON.stringify(key.slice(0, 80))}`} is ${lost}, which has no JSON form`);
  return value;
}

function lostValue(value: unknown): string | undefined {
  if (typeof value === "number") return Number.isFinite(value) ? undefined : String(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (tag !== "Object") return `of the type ${tag}`;
  return Object.keys(value).length === 0 && inheritsGetter(value) ? "an object with only getters" : undefined;
}

function inheritsGetter(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null) return false;
  return Object.entries(Object.getOwnPropertyDescriptors(prototype)).some(([name, member]) => name !== "__proto__" && "get" in member) || inheritsGetter(prototype);
}

/** Parses JSON, and throws on invalid UTF-8 instead of replacing it. */
export function parseJson(body: Uint8Array): unknown {
  return JSON.parse(utf8.decode(body), mayHaveLongInteger(body) ? keepDigits : undefined);
}

const LONG_DIGITS = 16;
const BEFORE_NUMBER = Buffer.from(":,[- \t\r\n");

/**
 * Looks for 16 digits at a position where a number can begin, because a reviver makes parsing several times slower.
 * Such a run includes one of every 16 bytes, so most bytes are never read.
 */
function mayHaveLongInteger(json: Uint8Array): boolean {
  for (let index = LONG_DIGITS - 1; index < json.length; index += LONG_DIGITS) {
    if (!isDigit(json[index])) continue;
    let start = index;
    while (isDigit(json[start - 1])) start--;
    while (isDigit(json[index])) index++;
    if (index - start >= LONG_DIGITS && (start === 0 || BEFORE_NUMBER.includes(json[start - 1] ?? 0))) return true;
  }
  return false;
}

function isDigit(byte = 0): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

/** Revives an integer whose digits a number would change as a bigint. */
function keepDigits(_key: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  return typeof value === "number" && /^-?\d{16,}$/.test(source) && String(value) !== source ? BigInt(source) : value;
}

/** Returns parsed JSON (undefined if empty), a string for `text/*`, or else the bytes. Throws if the body does not match its type. */
export function decodePayload(body: Buffer, contentType: string): unknown {
  if (/^[^;]*[/+]json\s*(;|$)/i.test(contentType)) {
    try {
      return body.length === 0 ? undefined : parseJson(body);
    } catch (error) {
      throw new SyntaxError(`it is labeled ${contentType}, but is not JSON (${messageOf(error)}); to enqueue other text or bytes, set contentType, for example to text/plain`, { cause: error });
    }
  }
  return /^text\//i.test(contentType) ? utf8.decode(body) : body;
}
