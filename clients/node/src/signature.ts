import { createHmac, createPublicKey, type KeyObject, timingSafeEqual, verify } from "node:crypto";
import { invalidOption } from "./config.js";
import { OutriderError, SignatureError } from "./errors.js";
import { asBuffer } from "./payload.js";

/**
 * One or more secrets: `whsec_` (HMAC-SHA256) or `whpk_` (an Ed25519 public key), followed by base64.
 * `undefined` is refused at run time; the type allows it so that a variable of `process.env` can be passed.
 */
export type Secrets = string | undefined | readonly (string | undefined)[];

/** The headers of the Fetch API or of node:http. Both represent each byte as one character. */
export type RequestHeaders = Pick<Headers, "get"> | Readonly<Record<string, string | string[] | undefined>>;

const TOLERANCE_SECONDS = 300;
/** Bounds the work for one request. A sender adds one signature per secret. */
const MAX_SIGNATURES = 32;

/** Describes what a signature header covers. */
export interface Scheme {
  header: string;
  /** Returns the signed bytes that precede the body, one per character. */
  prefix(header: (name: string) => string): string;
}

export const WEBHOOK: Scheme = {
  header: "webhook-signature",
  prefix: (header) => `${header("webhook-id")}.${header("webhook-timestamp")}.`,
};

export const TASK: Scheme = {
  header: "outrider-signature",
  prefix: (header) => ["outrider-task", ...["webhook-id", "webhook-timestamp", "outrider-type", "outrider-aggregate-id", "outrider-aggregate-id-encoded"].map(header), ""].join("\n"),
};

export const PROBE: Scheme = {
  header: "outrider-signature",
  prefix: (header) => `outrider-probe\n${header("webhook-id")}\n${header("webhook-timestamp")}\n`,
};

export const CANCEL: Scheme = {
  header: "outrider-signature",
  prefix: (header) => `outrider-cancel\n${header("webhook-id")}\n${header("webhook-timestamp")}\n`,
};

function rawHeader(headers: RequestHeaders, name: string): string {
  if (typeof headers.get === "function") return headers.get(name) ?? "";
  return String(Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1] ?? "");
}

/** Returns a header's value decoded as UTF-8, or an empty string. */
export function textHeader(headers: RequestHeaders, name: string): string {
  return Buffer.from(rawHeader(headers, name), "latin1").toString();
}

function hmac(key: Buffer, prefix: string, body: Uint8Array): Buffer {
  return createHmac("sha256", key).update(prefix, "latin1").update(body).digest();
}

export class Verifier {
  private readonly hmacKeys: Buffer[] = [];
  private readonly publicKeys: KeyObject[] = [];

  constructor(
    private readonly scheme: Scheme,
    secrets: Secrets,
  ) {
    const list = [secrets].flat();
    if (list.length === 0) throw invalidOption("secrets", "is empty; pass the secret that Outrider signs with");
    for (const secret of list) this.add(secret);
  }

  private add(secret: string | undefined): void {
    if (!secret) throw invalidOption("secrets", "has a missing secret; pass the secret that Outrider signs with");
    const [, kind, encoded = ""] = /^(whsec|whpk)_([A-Za-z\d+/]+={0,2})$/.exec(secret.trim()) ?? [];
    const key = Buffer.from(encoded, "base64");
    if (kind === "whsec" && key.length >= 24 && key.length <= 64) {
      this.hmacKeys.push(key);
    } else if (kind === "whpk" && key.length === 32) {
      this.publicKeys.push(createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x: key.toString("base64url") } }));
    } else {
      throw invalidOption("secrets", "has an invalid secret; expected whsec_ and 24 to 64 bytes in base64, or whpk_ and an Ed25519 public key");
    }
  }

  /** Throws SignatureError for the defects that are evident without the body. */
  checkHeaders(headers: RequestHeaders): void {
    for (const name of [this.scheme.header, "webhook-id", "webhook-timestamp"]) {
      if (!rawHeader(headers, name)) {
        throw new SignatureError("unsigned", `the request is unsigned: a signature needs the header ${name}; set http.secrets in Outrider's configuration`);
      }
    }
    const timestamp = rawHeader(headers, "webhook-timestamp");
    if (!/^\d+$/.test(timestamp) || Math.abs(Number(timestamp) - Math.floor(Date.now() / 1000)) > TOLERANCE_SECONDS) {
      throw new SignatureError("stale", "the request is stale: its timestamp is not within 5 minutes of this server's clock");
    }
  }

  /** Throws SignatureError unless one signature matches one secret. */
  checkSignature(headers: RequestHeaders, body: Uint8Array): void {
    const prefix = this.scheme.prefix((name) => rawHeader(headers, name));
    const digests = this.hmacKeys.map((key) => hmac(key, prefix, body));
    const signed = this.publicKeys.length > 0 ? Buffer.concat([Buffer.from(prefix, "latin1"), body]) : body;
    for (const entry of rawHeader(headers, this.scheme.header).split(" ", MAX_SIGNATURES)) {
      const [version, encoded = ""] = entry.split(",");
      const signature = Buffer.from(encoded, "base64");
      if (version === "v1" && signature.length === 32 && digests.some((digest) => timingSafeEqual(digest, signature))) return;
      if (version === "v1a" && this.publicKeys.some((key) => verify(null, signed, key, signature))) return;
    }
    throw new SignatureError("mismatch", "the signature is wrong: it matches none of this endpoint's secrets");
  }
}

/**
 * Verifies the signature and age of an event webhook, and returns the event ID for the inbox.
 *
 * @param body the exact body of the request, not a parsed one
 * @throws SignatureError
 */
export function verifyWebhook(secrets: Secrets, headers: RequestHeaders, body: Uint8Array | ArrayBuffer | string): string {
  const bytes = typeof body === "string" ? Buffer.from(body) : asBuffer(body);
  if (!bytes) throw new OutriderError("outrider: the body has been parsed, but the signature covers its bytes; pass the raw body");
  const verifier = new Verifier(WEBHOOK, secrets);
  verifier.checkHeaders(headers);
  verifier.checkSignature(headers, bytes);
  return textHeader(headers, "webhook-id");
}
