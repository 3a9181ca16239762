import { invalidOption } from "./config.js";

/**
 * Makes a task recur, with an empty payload.
 * `cron` has five fields, or six with seconds first; `zone` is its IANA time zone, by default UTC.
 * A `cron` of "-" turns the schedule off. `everyMs` is an interval of whole seconds.
 */
export type Schedule = { cron: string; zone?: string | undefined; everyMs?: undefined } | { everyMs: number; cron?: undefined; zone?: undefined };

/** Returns the schedules in the worker's format. The worker parses the cron expressions and the time zones. */
export function describeSchedules(schedules: Partial<Record<string, Schedule>>, handlers: ReadonlyMap<string, unknown>): { type: string }[] {
  const types = Object.keys(schedules).sort((a, b) => Buffer.from(a).compare(Buffer.from(b)));
  return types.flatMap((type) => {
    const schedule = schedules[type];
    if (schedule === undefined) return [];
    if (!handlers.has(type)) throw invalidOption(`schedules.${type}`, "has no handler");
    return [{ type, ...members(`schedules.${type}`, schedule) }];
  });
}

function members(name: string, schedule: unknown): object {
  const { cron, zone, everyMs, ...rest } = Object(schedule) as Record<string, unknown>;
  if ((cron === undefined) === (everyMs === undefined) || Object.keys(rest).length > 0) throw invalidOption(name, "must be { cron, zone } or { everyMs }");
  if (typeof cron === "string" && cron.trim() === "-") return { cron: "-" };
  if (cron !== undefined) {
    if (![cron, zone ?? "UTC"].every((text) => typeof text === "string" && text.trim())) throw invalidOption(name, "needs strings that are not blank for cron and zone");
    return { cron, zone: zone ?? undefined };
  }
  if (zone !== undefined) throw invalidOption(name, "has a zone, which requires cron");
  if (typeof everyMs !== "number" || everyMs < 1000 || !Number.isSafeInteger(everyMs / 1000)) throw invalidOption(name, "needs an everyMs of whole seconds, and at least 1000");
  return { every_seconds: everyMs / 1000 };
}
