import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { OutriderError } from "../errors.js";
import { binary } from "./binary.js";
import { type Application, Channel } from "./channel.js";

const LOG_LINES = 50;
const START_MS = 60_000;
const STOP_MARGIN_MS = 5000;
const MAX_TIMER_MS = 2 ** 31 - 1;

/** A run of `outrider embedded`, whose protocol is in internal/app/embedded/README.md. */
export class Child {
  /** Resolves to the reason for the end of the process. */
  readonly ended: Promise<OutriderError>;
  private readonly process: ChildProcessWithoutNullStreams = spawn(binary(), ["embedded"], { windowsHide: true });
  private readonly waiting: ((text: string) => void)[] = [];
  private readonly channel: Channel;
  private log: string[] = [];

  /** @param receive returns whether it has handled a message; the last of the others become part of `ended` */
  constructor(
    private readonly application: Application,
    receive: (kind: string, text: string) => boolean,
  ) {
    const failure: string[] = [];
    this.channel = new Channel(application, this.write.bind(this), (kind, text) => {
      if (kind === "ready" || kind === "settled") this.waiting.shift()?.(text);
      else if (kind === "failed") failure.push(text);
      else if (!receive(kind, text)) this.keep(`${kind} ${text}`.trimEnd());
    });
    this.process.stdout.on("data", (chunk: Buffer) => {
      this.channel.push(chunk);
    });
    // A crash report begins with its cause.
    createInterface(this.process.stderr).on("line", (line) => {
      if (failure.length < LOG_LINES) failure.push(line);
    });
    for (const source of [this.process, this.process.stdin]) {
      source.on("error", (error: Error) => {
        this.keep(error.message);
      });
    }
    // "close" follows only when the output has been read, whose calls must not start.
    this.process.on("exit", () => {
      this.channel.close();
    });
    this.ended = new Promise((resolve) => {
      this.process.on("close", (code, signal) => {
        resolve(new OutriderError([`outrider: the process has ended (${String(signal ?? code)})`, ...this.log, ...failure].join("\n")));
      });
    });
  }

  /** Waits until the process is ready, and returns the milliseconds that a graceful stop can take. Throws if it ends. */
  async start(settings: object): Promise<number> {
    return Number(await this.killAfter(START_MS, this.request({ ...settings, listeners: this.application.events.describe() })));
  }

  /** Sends a message, and returns the text of the response. Throws if the process ends. */
  async request(message: object): Promise<string> {
    this.write(`${JSON.stringify(message)}\n`);
    const response = await Promise.race([new Promise<string>((resolve) => this.waiting.push(resolve)), this.ended]);
    if (response instanceof OutriderError) throw response;
    return response;
  }

  /** Takes the result of `start`. Returns false if the process had to be killed. */
  async stop(limitMs: number): Promise<boolean> {
    const killedEarlier = this.process.killed;
    this.channel.refuseTasks();
    // The input stays open for the remaining replies. Its end would mean that the application has died.
    this.write('{"stop":true}\n');
    await this.killAfter(limitMs + STOP_MARGIN_MS, this.ended);
    return killedEarlier || !this.process.killed;
  }

  private write(line: string): void {
    if (this.process.stdin.writable) this.process.stdin.write(line);
  }

  private async killAfter<T>(millis: number, awaited: Promise<T>): Promise<T> {
    const timer = setTimeout(() => {
      this.keep(`timed out after ${millis / 1000} s`);
      this.process.kill("SIGKILL");
    }, Math.min(millis, MAX_TIMER_MS));
    try {
      return await awaited;
    } finally {
      clearTimeout(timer);
    }
  }

  private keep(line: string): void {
    this.log = [...this.log, line].slice(-LOG_LINES);
  }
}
