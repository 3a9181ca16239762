// The endpoints use these plain types, because creating a Request and a Response costs more than the rest of a task.

/** Names are in lower case, and each character of a value is one byte. */
export type IncomingHeaders = Pick<Headers, "get"> & Iterable<[string, string]>;

/** The part of a Request that the endpoints read. */
export interface Incoming extends Pick<Request, "method" | "bodyUsed" | "signal"> {
  headers: IncomingHeaders;
  body: AsyncIterable<Uint8Array> | null;
}

export interface Reply {
  status: number;
  headers: Record<string, string>;
  body?: string;
}

export type Serve = (request: Incoming) => Promise<Reply>;

export function toResponse({ body, ...init }: Reply): Response {
  return new Response(body, init);
}
