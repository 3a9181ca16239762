import { createHmac } from "node:crypto";

const KEY = Buffer.alloc(32, 7);
export const SECRET = `whsec_${KEY.toString("base64")}`;

interface Options {
  url?: string;
  id?: string;
  type?: string;
  body?: string;
  ageSeconds?: number;
  /** Applied after signing. */
  headers?: Record<string, string>;
}

const sign = (text: string): string => `v1,${createHmac("sha256", KEY).update(text).digest("base64")}`;

export function probeRequest(url = "http://localhost/"): Request {
  const timestamp = String(Math.floor(Date.now() / 1000));
  return new Request(url, { method: "OPTIONS", headers: { "webhook-id": "probe", "webhook-timestamp": timestamp, "outrider-signature": sign(`outrider-probe\nprobe\n${timestamp}\n`) } });
}

/** Returns a request as a worker sends it, with both signatures. */
export function taskRequest({ url = "http://localhost/", id = "17", type = "T", body = "{}", ageSeconds = 0, headers }: Options = {}): Request {
  const timestamp = String(Math.floor(Date.now() / 1000) - ageSeconds);
  return new Request(url, {
    method: "POST",
    body,
    headers: {
      "content-type": "application/json",
      "webhook-id": id,
      "webhook-timestamp": timestamp,
      "webhook-signature": sign(`${id}.${timestamp}.${body}`),
      "outrider-type": Buffer.from(type).toString("latin1"),
      "outrider-signature": sign(`outrider-task\n${id}\n${timestamp}\n${type}\n\n\n${body}`),
      ...headers,
    },
  });
}
