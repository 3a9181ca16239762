import { inspect } from "node:util";
import type { Reply } from "./exchange.js";

const MAX_COST = 1e15; // the worker ignores a higher one

/** Collects the costs that one attempt reports. */
export class CostMeter {
  #sum: number | undefined;

  constructor(private readonly warn: (message: string) => unknown) {}

  add(id: string, cost: unknown): void {
    if ((typeof cost === "number" || typeof cost === "bigint") && cost >= 0 && cost <= MAX_COST) {
      this.#sum = Math.min((this.#sum ?? 0) + Number(cost), MAX_COST);
    } else {
      this.warn(`outrider: the reported cost of task ${id} is ignored, because it is not a number from 0 to 1e15: ${inspect(cost).slice(0, 40)}`);
    }
  }

  /** Returns the reply with the sum of the reports, if there is one. */
  annotate(reply: Reply): Reply {
    return this.#sum === undefined ? reply : { ...reply, cost: this.#sum };
  }
}
