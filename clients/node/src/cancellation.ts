import { Interruption } from "./outcome.js";

/** Asks one handler to stop. Its signal is created on first use, because that is expensive and many handlers never read it. */
export class Cancellation {
  /** Set if the application's shutdown has interrupted the handler, even if its signal was aborted earlier. */
  interruption: Interruption | undefined;
  #controller: AbortController | undefined;

  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal;
  }

  abort(reason?: unknown): void {
    if (reason instanceof Interruption) this.interruption ??= reason;
    (this.#controller ??= new AbortController()).abort(reason);
  }
}
