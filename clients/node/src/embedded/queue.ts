import type { Call } from "./reader.js";

/** After the event loop has been busy for this long, the child's output is read again before another call begins. */
const STALE_MS = 50;

/**
 * Holds the calls that have been read, and begins each in its own callback of the event loop. The outcome of a handler
 * that has finished is therefore sent before the next handler can block the loop.
 *
 * Node.js reads no input between these callbacks. While one of them blocks the loop, the child can give up the other
 * calls, and another instance can run their successors. The remaining calls then wait for the loop's next turn.
 */
export class CallQueue {
  private readonly waiting = new Map<number, { call: Call; payload: Buffer | undefined }>();
  private readAt = 0;
  private awaitsInput = false;

  constructor(private readonly begin: (call: Call, payload: Buffer | undefined) => void) {}

  add(call: Call, payload: Buffer | undefined): void {
    this.waiting.set(call.call, { call, payload });
    this.readAt = performance.now();
    setImmediate(this.beginNext);
  }

  /** Returns false if the call has already begun. */
  remove(call: number): boolean {
    return this.waiting.delete(call);
  }

  private readonly beginNext = (): void => {
    const next = this.waiting.values().next().value;
    if (!next || this.awaitsInput) return;
    if (performance.now() - this.readAt > STALE_MS) {
      this.continueAfterInput();
      return;
    }
    this.waiting.delete(next.call.call);
    this.begin(next.call, next.payload);
  };

  private continueAfterInput(): void {
    this.awaitsInput = true;
    setImmediate(() => {
      this.awaitsInput = false;
      this.readAt = performance.now();
    });
    this.waiting.forEach(() => setImmediate(this.beginNext));
  }
}
