import { createHash } from "node:crypto";

/** The expectation for a value that enqueueing must refuse. */
export const REFUSED = Symbol("refused");

/** A value, and what a handler must receive for it. */
export type Sample = [value: unknown, expected: unknown];

class Model {
  constructor(readonly member: unknown) {}
}

class Private {
  readonly #amount = 1;
  get amount(): number {
    return this.#amount;
  }
}

const TEXTS = ["", "order-42", "김 🎉", '\\"\n\0', "null", "__proto__", "9007199254740993", '"9007199254740993"'];
const NUMBERS = [0, -1, 0.1, 1 / 3, Number.MAX_SAFE_INTEGER, 2 ** 53, -(2 ** 63), 1e21, Number.MAX_VALUE, Number.MIN_VALUE];
const LOSSY = [
  ...[NaN, -Infinity, 1n, new Date(NaN), new Map([[1, 2]]), new Set([1]), new URLSearchParams("a=1"), /a/, Promise.resolve(), new Private()],
  ...[Object(NaN), Object.assign(new Error("failed"), { code: 1 }), Object.assign(new Map([[1, 2]]), { name: "a" })],
];
const BINARY = [Uint8Array.of(1, 2), Float64Array.of(0.5), new ArrayBuffer(1), new DataView(new ArrayBuffer(1))];

/** Generates the values that applications put into payloads. The expectations follow the guide. */
export class Values {
  private count = 0;

  constructor(private readonly seed: string) {}

  /** Returns a task's payload and content type. */
  payload(): [...Sample, contentType?: string] {
    const text = this.pick(TEXTS);
    const bytes = this.random();
    return this.pick<() => [...Sample, contentType?: string]>([
      () => [text, text, "text/plain"],
      () => [JSON.stringify(text), text],
      () => [this.pick(["", "order-42", "{"]), REFUSED],
      () => [new Uint8Array(bytes), bytes, "application/octet-stream"],
      () => [Buffer.of(255, ...bytes), REFUSED, this.pick(["application/json", "text/plain"])],
      ...Array.from({ length: 15 }, () => () => this.container(3)),
    ])();
  }

  private random(): Buffer {
    return createHash("sha256").update(`${this.seed} ${this.count++}`).digest();
  }

  private pick<T>(choices: readonly T[]): T {
    return choices[this.random().readUInt32BE() % choices.length] as T;
  }

  private member(depth: number): Sample {
    const same = (value: unknown): Sample => [value, value];
    const date = new Date(this.random().readUIntBE(0, 6));
    return this.pick<() => Sample>([
      () => same(this.pick([...TEXTS, "\ud800", true, false, null])),
      () => same(this.pick(NUMBERS)),
      () => same(this.random().readInt32BE() * 10 ** this.pick([-20, -2, 0, 7, 10, 15])),
      () => this.pick<Sample>([[date, date.toISOString()], [new URL("a:b"), "a:b"], [Buffer.of(1), { type: "Buffer", data: [1] }]]),
      () => [this.pick([undefined, Symbol(), () => 1]), undefined],
      () => [this.pick([...LOSSY, ...BINARY]), REFUSED],
      ...Array.from({ length: depth }, () => () => this.container(depth - 1)),
    ])();
  }

  private container(depth: number): Sample {
    const members = TEXTS.slice(this.pick([0, 3, 5])).slice(0, this.pick([0, 1, 2, 3])).map((key) => [key, ...this.member(depth)] as const);
    const object = Object.fromEntries(members.map(([key, value]) => [key, value]));
    const received = Object.fromEntries(members.flatMap(([key, , expected]) => (expected === undefined ? [] : [[key, expected]])));
    const [value, expected] = this.pick<Sample>([
      [members.map(([, value]) => value), members.map(([, , expected]) => expected ?? null)],
      [object, received],
      [Object.assign(Object.create(null), object), received],
      [new Model(object), { member: received }],
    ]);
    return [value, members.some(([, , expected]) => expected === REFUSED) ? REFUSED : expected];
  }
}
