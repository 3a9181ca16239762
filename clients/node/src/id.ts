import { randomUUID } from "node:crypto";

/** Returns a function that generates ascending version 7 UUIDs, even if the clock is set back. */
export function idGenerator(clock: () => number): () => string {
  let millis = 0;
  let counter = 0;
  let prefix = "00000000-0000-";
  return () => {
    const now = clock();
    if (now > millis || ++counter > 0xfff) {
      millis = Math.max(now, millis + 1);
      counter = 0;
      const time = millis.toString(16).padStart(12, "0");
      prefix = `${time.slice(0, 8)}-${time.slice(8)}-`;
    }
    // The last two groups of a version 4 UUID are the variant and 62 random bits.
    return prefix + (0x7000 | counter).toString(16) + randomUUID().slice(18);
  };
}

/** Returns a version 7 UUID. IDs ascend within a thread. */
export const newId = idGenerator(Date.now);

/** Reports whether a string is a UUID of any version, other than the nil UUID. */
export function isId(id: string): boolean {
  return /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(id) && /[^0-]/.test(id);
}
