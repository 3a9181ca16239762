// Handlers are run with these plain types, because creating a Request and a Response costs more than the rest of a task.

/** Decoded header values, by name. */
export type HeaderFields = Readonly<Partial<Record<string, string>>>;

/** How a call has ended. It has the members of a reply on the channel; `response.ts` has its form in HTTP. */
export interface Reply {
  outcome: "done" | "threw" | "retry" | "fail" | "defer" | "snooze" | "hold" | "running" | "interrupted" | "unstarted" | "no_handler" | "too_large";
  /** The result of a task that is done, or else the error. */
  message?: string;
  /** In seconds. */
  delay?: number;
  retry_after?: string;
  ambiguous?: true;
  cost?: number;
}
