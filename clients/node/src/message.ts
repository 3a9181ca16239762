/** The properties that events and tasks share. */
export interface MessageOptions {
  /** A UUID. Default: a new version 7 UUID. */
  id?: string | undefined;
  /** The payload's media type. Default: `application/json`. */
  contentType?: string | undefined;
  /** Names are case-sensitive. The names that sinks set, such as `id` and `type`, are refused. */
  headers?: Readonly<Record<string, string>> | undefined;
  /** Sent as the header `schema_version`. */
  schemaVersion?: string | number | undefined;
  /** A W3C trace context. Default: that of the active OpenTelemetry span. An empty string means none. */
  traceparent?: string | undefined;
  /** Milliseconds to wait, measured by the database's clock. Excludes `availableAt`. */
  delayMs?: number | undefined;
  /** The earliest time of delivery, compared with the database's clock. */
  availableAt?: Date | undefined;
}

/** An event to enqueue. */
export interface NewEvent extends MessageOptions {
  /** The kind of thing that the event is about, such as `order`. */
  aggregateType: string;
  aggregateId: string | number | bigint;
  /** What happened, such as `OrderPlaced`. */
  type: string;
  /** Bytes and strings are stored unchanged, and other values as JSON. `null` and `undefined` mean no payload. */
  payload?: unknown;
  /** Events of one key are delivered in order. Default: the aggregate ID. */
  key?: string | undefined;
  /** Exempts the event from ordering. Excludes `key`. */
  unordered?: boolean | undefined;
}

export interface TaskOptions extends MessageOptions {
  /** Prevents a second unfinished task with the same type and key. At most 255 characters. */
  uniqueKey?: string | undefined;
  /** Keeps `uniqueKey` in force after the task is done, until retention deletes the task. */
  once?: boolean | undefined;
  /** What the task belongs to, such as an account. A worker can limit the concurrency of each group. At most 255 characters. */
  group?: string | undefined;
  /** From -32768 to 32767. Among the due tasks of a type, higher values run first. Default: 0. */
  priority?: number | undefined;
  /** Identifies a member within its batch, also after it has finished. A second member with the key is not added. At most 255 characters. */
  memberKey?: string | undefined;
}

export interface BatchOptions<Tasks = AnyTasks> {
  /** The task that is enqueued once, when every member has completed. It cannot have a unique key, a member key or a time. */
  then?: NewTask<Tasks> | undefined;
  /** Makes `then` a member of another batch, which must be open. Canceling that batch cancels this one too. */
  parent?: string | undefined;
}

/** The earliest time at which a task runs. Without either property, it is due now. */
export type Due = Pick<MessageOptions, "delayMs" | "availableAt">;

/** The default for a type that maps task types to payload types, such as `{ SendMail: { to: string } }`. */
export type AnyTasks = Record<string, unknown>;

/** A task to enqueue. Its payload is stored like that of an event. */
export type NewTask<Tasks = AnyTasks> = {
  [Type in keyof Tasks & string]: TaskOptions & { type: Type } & (undefined extends Tasks[Type] ? { payload?: Tasks[Type] } : { payload: Tasks[Type] });
}[keyof Tasks & string];
