import { Cancellation } from "../cancellation.js";
import type { TaskDispatcher } from "../dispatch.js";
import type { Reply } from "../exchange.js";
import { tooLarge } from "../invoke.js";
import { DONE, INTERRUPTED, Interruption, reply } from "../outcome.js";
import type { EventDispatcher } from "./listeners.js";
import { CallQueue } from "./queue.js";
import { type Call, MessageReader } from "./reader.js";

/** What a child calls. It outlives the child, and therefore knows the handlers that a dead child has left running. */
export interface Application {
  tasks: TaskDispatcher;
  events: EventDispatcher;
  maxBodyBytes: number;
}

const UNREPORTABLE = reply("threw", "it could not be reported");
const GIVEN_UP = reply("unstarted", "Outrider had stopped waiting for the call");
const NOT_RUNNING: Reply = { outcome: "no_handler" };

/** Answers the calls of one child. It writes each reply at once, and starts no call that the child has given up. */
export class Channel {
  private readonly reader: MessageReader;
  private readonly queue = new CallQueue(this.answer.bind(this));
  private readonly unanswered = new Map<number, { kind: Call["kind"]; cancellation: Cancellation }>();
  private acceptsTasks = true;
  private closed = false;

  /** @param receive gets the child's messages that do not belong to the channel */
  constructor(
    private readonly application: Application,
    private readonly write: (line: string) => void,
    receive: (kind: string, text: string) => void,
  ) {
    this.reader = new MessageReader(application.maxBodyBytes, {
      call: (call, payload) => {
        if (call.kind === "abandon") this.abandon(call.call);
        else if (call.kind === "probe") this.answer(call, payload); // It must not wait for the queue, which a busy application can take long to empty.
        else this.queue.add(call, payload);
      },
      line: (kind, text) => {
        if (kind === "interrupt") this.interruptTasks();
        else receive(kind, text);
      },
    });
  }

  /** Takes the next bytes of the child's output. */
  push(chunk: Buffer): void {
    this.reader.push(chunk);
  }

  /** Refuses further tasks, which uses none of their attempts. */
  refuseTasks(): void {
    this.acceptsTasks = false;
  }

  /** Abandons all calls, because the child has ended. */
  close(): void {
    this.closed = true;
    for (const { cancellation } of this.unanswered.values()) cancellation.abort();
  }

  private abandon(call: number): void {
    if (this.queue.remove(call)) this.reply({ call }, GIVEN_UP);
    this.unanswered.get(call)?.cancellation.abort();
  }

  private interruptTasks(): void {
    this.refuseTasks();
    for (const { kind, cancellation } of this.unanswered.values()) {
      if (kind === "task") cancellation.abort(new Interruption());
    }
  }

  private answer(call: Call, payload: Buffer | undefined): void {
    if (this.closed || call.kind === "abandon") return;
    const { tasks, events, maxBodyBytes } = this.application;
    if (call.kind === "probe") this.reply(call, reply("done", tasks.listTypes()));
    else if (call.kind === "cancel") this.reply(call, tasks.cancel(call.id) ? DONE : NOT_RUNNING);
    else if (call.kind === "task" && !this.acceptsTasks) this.reply(call, INTERRUPTED);
    else if (call.deadline && call.deadline <= Date.now()) this.reply(call, GIVEN_UP);
    else if (!payload) this.reply(call, tooLarge(maxBodyBytes));
    else {
      const cancellation = new Cancellation();
      this.unanswered.set(call.call, { kind: call.kind, cancellation });
      (call.kind === "task" ? tasks.run(call.headers, payload, cancellation) : events.run(call, payload, cancellation)).then(
        (ended) => {
          this.reply(call, ended);
        },
        // The logger, or a property of the thrown value, can throw too.
        () => {
          this.reply(call, UNREPORTABLE);
        },
      );
    }
  }

  private reply({ call }: Pick<Call, "call">, members: Reply): void {
    this.unanswered.delete(call);
    if (!this.closed) this.write(`${JSON.stringify({ reply: call, ...members })}\n`);
  }
}
