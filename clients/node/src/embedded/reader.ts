import type { HeaderFields } from "../exchange.js";
import type { EventCall } from "./listeners.js";

/** A message of the child that belongs to the channel. */
export type Call = { call: number; size?: number; deadline?: number } & (
  | { kind: "task"; headers: HeaderFields }
  | ({ kind: "event" } & EventCall)
  | { kind: "cancel"; id: string }
  | { kind: "probe" }
  | { kind: "abandon" }
);

export interface Receiver {
  /** `payload` is undefined if it exceeds the limit. */
  call(call: Call, payload: Buffer | undefined): void;
  /** Receives every line that is not a call. */
  line(kind: string, text: string): void;
}

const CALLS = new Set(["task", "event", "cancel", "probe", "abandon"]);
const NEWLINE = 0x0a;

/** Splits the child's output into lines, and calls with their payloads. It copies a payload only if that spans several chunks. */
export class MessageReader {
  /** The parts of a line whose end has not arrived. */
  private parts: Buffer[] = [];
  /** A call whose payload has not arrived completely. */
  private incomplete: { call: Call; payload: Buffer | undefined; missing: number } | undefined;

  constructor(
    private readonly maxPayloadBytes: number,
    private readonly receiver: Receiver,
  ) {}

  push(chunk: Buffer): void {
    for (let offset = this.continuePayload(chunk, 0); offset < chunk.length; ) {
      const end = chunk.indexOf(NEWLINE, offset);
      if (end < 0) {
        this.parts.push(chunk.subarray(offset));
        return;
      }
      const call = this.parse(this.completeLine(chunk, offset, end));
      offset = call ? this.beginPayload(call, chunk, end + 1) : end + 1;
    }
  }

  private completeLine(chunk: Buffer, start: number, end: number): string {
    if (this.parts.length === 0) return chunk.toString("utf8", start, end);
    return Buffer.concat([...this.parts.splice(0), chunk.subarray(start, end)]).toString();
  }

  /** Returns the line's call. It passes any other line to the receiver. */
  private parse(line: string): Call | undefined {
    const space = line.indexOf(" ");
    const kind = space < 0 ? line : line.slice(0, space);
    const text = line.slice(kind.length + 1);
    if (CALLS.has(kind)) {
      try {
        const call = JSON.parse(text) as { kind: string };
        call.kind = kind;
        return call as Call;
      } catch {
        // Other output, such as a crash report, can begin with the same word.
      }
    }
    this.receiver.line(kind, text);
    return undefined;
  }

  /** Returns the offset that follows the payload's bytes in this chunk. */
  private beginPayload(call: Call, chunk: Buffer, offset: number): number {
    const { size = 0 } = call;
    const accepted = size <= this.maxPayloadBytes;
    if (offset + size <= chunk.length) {
      this.receiver.call(call, accepted ? chunk.subarray(offset, offset + size) : undefined);
      return offset + size;
    }
    this.incomplete = { call, payload: accepted ? Buffer.allocUnsafe(size) : undefined, missing: size };
    return this.continuePayload(chunk, offset);
  }

  private continuePayload(chunk: Buffer, offset: number): number {
    if (!this.incomplete) return offset;
    const { call, payload, missing } = this.incomplete;
    const end = Math.min(offset + missing, chunk.length);
    if (payload) chunk.copy(payload, payload.length - missing, offset, end);
    this.incomplete.missing -= end - offset;
    if (this.incomplete.missing === 0) {
      this.incomplete = undefined;
      this.receiver.call(call, payload);
    }
    return end;
  }
}
