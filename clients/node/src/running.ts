import type { Cancellation } from "./cancellation.js";

interface Attempt {
  unique: string;
  deadline: Date | undefined;
  cancellation: Cancellation;
}

/** The tasks whose handlers run in this process. */
export class RunningTasks {
  readonly #byId = new Map<string, Attempt>();

  /**
   * Registers a task. The caller must then call `end`.
   * Returns false if a handler runs for the same ID, or for the same unique key and before its deadline.
   *
   * @param unique the header `Outrider-Unique`, or an empty string
   */
  start(id: string, unique: string, deadline: Date | undefined, cancellation: Cancellation): boolean {
    if (this.#byId.has(id) || (unique && this.#holds(unique))) return false;
    this.#byId.set(id, { unique, deadline, cancellation });
    return true;
  }

  end(id: string): void {
    this.#byId.delete(id);
  }

  cancellation(id: string): Cancellation | undefined {
    return this.#byId.get(id)?.cancellation;
  }

  #holds(unique: string): boolean {
    return this.#byId.values().some((other) => other.unique === unique && (!other.deadline || other.deadline.getTime() > Date.now()));
  }
}
