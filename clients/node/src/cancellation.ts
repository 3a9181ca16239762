import { Interruption } from "./outcome.js";

/** Asks one handler to stop. */
export class Cancellation extends AbortController {
  /** Set if the application's shutdown has interrupted the handler, even if its signal was aborted earlier. */
  interruption: Interruption | undefined;

  override abort(reason?: unknown): void {
    if (reason instanceof Interruption) this.interruption ??= reason;
    super.abort(reason);
  }
}
