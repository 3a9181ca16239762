// Handlers are run with these plain types, because creating a Request and a Response costs more than the rest of a task.

/** Decoded header values, by name. */
export type HeaderFields = Readonly<Partial<Record<string, string>>>;

export interface Reply {
  status: number;
  headers?: Record<string, string>;
  body?: string;
}

export function toResponse({ body, ...init }: Reply): Response {
  return new Response(body, init);
}
