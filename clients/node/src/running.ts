interface Attempt {
  unique: string;
  deadline: Date | undefined;
  controller: AbortController;
}

/** The tasks whose handlers run in this process. */
export class RunningTasks {
  readonly #byId = new Map<string, Attempt>();

  /**
   * Registers a task, and returns the controller of its signal. The caller must then call `end`.
   * Returns undefined if a handler runs for the same ID, or for the same unique key and before its deadline.
   *
   * @param unique the header `Outrider-Unique`, or an empty string
   */
  start(id: string, unique: string, deadline: Date | undefined): AbortController | undefined {
    if (this.#byId.has(id) || (unique && this.#holds(unique))) return undefined;
    const controller = new AbortController();
    this.#byId.set(id, { unique, deadline, controller });
    return controller;
  }

  end(id: string): void {
    this.#byId.delete(id);
  }

  controller(id: string): AbortController | undefined {
    return this.#byId.get(id)?.controller;
  }

  #holds(unique: string): boolean {
    return [...this.#byId.values()].some((other) => other.unique === unique && (!other.deadline || other.deadline.getTime() > Date.now()));
  }
}
