import { setTimeout as sleep } from "node:timers/promises";
import { isModuleNamespaceObject } from "node:util/types";
import { invalidOption } from "../config.js";
import { TaskDispatcher } from "../dispatch.js";
import { messageOf } from "../errors.js";
import { describeHandlers } from "../handler.js";
import { bodyLimit } from "../invoke.js";
import { describeError } from "../log.js";
import type { AnyTasks } from "../message.js";
import { describeSchedules } from "../schedule.js";
import type { Application } from "./channel.js";
import { Child } from "./child.js";
import { type AnyEvents, EventDispatcher, type Listeners } from "./listeners.js";
import { type Logger, runSettings, type StartOptions } from "./settings.js";

const LEVELS = ["debug", "info", "warn", "error"] as const;
const FIRST_RESTART_MS = 1000;
const MAX_RESTART_MS = 30_000;
const NEXT_WARNING =
  "outrider: at a shutdown, Next.js exits without waiting for running tasks, which then repeat; " +
  "set NEXT_MANUAL_SIG_HANDLE=true in the server's environment (not in .env), and call worker.stop() and process.exit() on SIGTERM";

/** A running Outrider. It keeps the process alive until it is stopped. */
export interface Worker {
  /**
   * Begins no more tasks, and waits for the running ones. After `shutdownWaitMs`, it aborts their signals, and waits
   * three more seconds. A task that has not completed by then runs again, without using an attempt. It can be called repeatedly.
   * Running listeners get the same wait, so close their connections only after this call.
   */
  stop: () => Promise<void>;
}

/**
 * Runs Outrider as a child process that calls the handlers and delivers events, and restarts it if it ends.
 * The binary is the one that OUTRIDER_BIN names, or else the installed one.
 *
 * @throws OutriderError with the cause if a setting is wrong, if the database is unreachable for 25 seconds, or if Outrider is not ready within a minute
 */
export async function start<Tasks = AnyTasks, Events = AnyEvents>(options: StartOptions<Tasks, Events>): Promise<Worker> {
  const { handlers = {}, listeners = {}, schedules = {}, logger = console, maxBodyBytes, onError, ...rest } = options as StartOptions;
  if (LEVELS.some((level) => typeof logger[level] !== "function")) throw invalidOption("logger", `needs the methods ${LEVELS.join(", ")}`);
  if (onError !== undefined && typeof onError !== "function") throw invalidOption("onError", "must be a function");
  const report = (error: unknown, subject: string): void => {
    if (onError) onError(error);
    else logger.error(`outrider: ${subject} has failed: ${describeError(error)}`);
  };
  const settings = runSettings(rest);
  const recurring = describeSchedules(schedules, new Map(Object.entries(handlers)));
  const types = describeHandlers(handlers).map((handler) => ({ ...handler, ...recurring.find((schedule) => schedule.type === handler.type) }));
  const application = {
    tasks: new TaskDispatcher(handlers, (error) => {
      report(error, "a task");
    }, (message) => logger.warn(message)),
    events: new EventDispatcher(listeners, (error, name) => {
      report(error, `the listener ${name}`);
    }),
    maxBodyBytes: bodyLimit(maxBodyBytes),
  };
  freezeRegistrations(listeners, schedules);
  // With an empty list, the child would claim tasks of all types.
  const tasks = types.length > 0 ? { handlers: types } : undefined;
  if ((tasks || application.events.describe()) && nextExitsAtOnce()) logger.warn(NEXT_WARNING);
  const supervisor = new Supervisor({ ...settings, tasks }, application, logger);
  await supervisor.start();
  return { stop: () => supervisor.stop() };
}

/**
 * Makes a later registration throw. The child reads its settings once, so the events of a late type would be excluded,
 * and a late schedule would never run. The tasks of a late handler only wait, so `handlers` is not frozen.
 */
function freezeRegistrations(listeners: Listeners, schedules: object): void {
  const parts = Object.values(listeners).flatMap((listener) => [listener, listener.handlers]);
  for (const part of [listeners, schedules, ...parts]) {
    if (!isModuleNamespaceObject(part)) Object.freeze(part);
  }
}

/** Looks for the signal handler of Next.js, because a variable from .env comes too late to prevent it. `next dev` never waits. */
function nextExitsAtOnce(): boolean {
  return process.title.startsWith("next-server") && process.env.NODE_ENV !== "development" && process.listeners("SIGTERM").some(({ name }) => name === "cleanup");
}

/** Keeps one child running. */
class Supervisor {
  private readonly stopping = new AbortController();
  private child: Child | undefined;
  private stopMs = 0;

  constructor(
    private readonly settings: object,
    private readonly application: Application,
    private readonly logger: Logger,
  ) {}

  async start(): Promise<void> {
    try {
      void this.supervise(await this.launch());
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    if ((await this.child?.stop(this.stopMs)) === false) this.logger.warn("outrider: the process did not stop in time, and was killed; unconfirmed work is repeated");
  }

  private async launch(): Promise<Child> {
    this.stopping.signal.throwIfAborted();
    this.child = new Child(this.application, (kind, text) => {
      const level = LEVELS.find((name) => name === kind);
      if (level) this.logger[level](`outrider: ${text}`);
      return level !== undefined;
    });
    this.stopMs = await this.child.start(this.settings);
    return this.child;
  }

  private async supervise(first: Child): Promise<void> {
    const { signal } = this.stopping;
    let reason: unknown = await first.ended;
    let delay = FIRST_RESTART_MS;
    while (!signal.aborted) {
      this.logger.error(`${messageOf(reason)}\nrestarting it in ${delay / 1000} s`);
      try {
        await sleep(delay, undefined, { signal });
        const child = await this.launch();
        delay = FIRST_RESTART_MS;
        reason = await child.ended;
      } catch (error) {
        delay = Math.min(2 * delay, MAX_RESTART_MS);
        reason = error;
      }
    }
  }
}
