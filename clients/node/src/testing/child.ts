import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { OutriderError } from "../errors.js";

const LOG_LINES = 50;

function binary(): string {
  if (process.env.OUTRIDER_BIN) return process.env.OUTRIDER_BIN;
  const name = `@outrider-dev/cli-${process.platform}-${process.arch}`;
  try {
    return require.resolve(name);
  } catch (cause) {
    throw new OutriderError(`outrider: there is no binary for this platform; install the package ${name}, or set OUTRIDER_BIN`, { cause });
  }
}

/** A run of `outrider embedded`, whose protocol is in internal/embedded/README.md. */
export class Child {
  private readonly process: ChildProcessWithoutNullStreams = spawn(binary(), ["embedded"]);
  private readonly ended: Promise<OutriderError>;
  private readonly waiting: ((problems: string[]) => void)[] = [];

  constructor(onEvent: (json: string) => void) {
    const problems: string[] = [];
    let log: string[] = [];
    const keep = (line: string): void => {
      log = [...log, line].slice(-LOG_LINES);
    };
    createInterface(this.process.stdout).on("line", (line) => {
      const [kind = ""] = line.split(" ", 1);
      const text = line.slice(kind.length + 1);
      if (kind === "sent") onEvent(text);
      else if (kind === "remaining" || kind === "failure") problems.push(text);
      else if (kind === "ready" || kind === "settled") this.waiting.shift()?.(problems.splice(0));
      else keep(kind === "failed" ? text : line);
    });
    createInterface(this.process.stderr).on("line", keep);
    for (const source of [this.process, this.process.stdin]) {
      source.on("error", (error: Error) => {
        keep(error.message);
      });
    }
    this.ended = new Promise((resolve) => {
      this.process.on("close", (code, signal) => {
        resolve(new OutriderError([`outrider: the process has ended (${String(signal ?? code)})`, ...log].join("\n")));
      });
    });
  }

  /** Sends a message, and returns the unfinished and failed rows in the response. Throws if the process ends. */
  async request(message: object): Promise<string[]> {
    this.process.stdin.write(`${JSON.stringify(message)}\n`);
    const response = await Promise.race([new Promise<string[]>((resolve) => this.waiting.push(resolve)), this.ended]);
    if (response instanceof OutriderError) throw response;
    return response;
  }

  async stop(): Promise<void> {
    this.process.stdin.end();
    await this.ended;
  }
}
