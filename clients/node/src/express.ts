import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { FetchHandler } from "./endpoint.js";
import { logError } from "./log.js";
import { failure } from "./outcome.js";
import { textResponse, toResponse } from "./response.js";

/** `express.raw` keeps the bytes in `body`. NestJS and a parser's `verify` option conventionally use `rawBody`. */
type ParsedRequest = IncomingMessage & { body?: unknown; rawBody?: unknown };

const CONSUMED =
  "a body parser has consumed the request, but the signature covers the raw body; " +
  'register this route before app.use(express.json()), or parse it with express.raw({ type: "*/*" })';

/** Adapts an endpoint to Express or node:http. Register the route before any body parser. */
export function toExpress(handler: FetchHandler): (request: IncomingMessage, response: ServerResponse) => void {
  return (request, response) => {
    respond(handler, request, response).catch((error: unknown) => {
      logError(error);
      response.destroy();
    });
  };
}

async function respond(handler: FetchHandler, request: ParsedRequest, response: ServerResponse): Promise<void> {
  const abandoned = new AbortController();
  response.once("close", () => {
    if (!response.writableFinished) abandoned.abort();
  });
  const result = await call(handler, request, abandoned.signal).catch((error: unknown) => toResponse(failure(error)));
  const body = Buffer.from(await result.arrayBuffer());
  response.statusCode = result.status;
  for (const [name, value] of result.headers) response.setHeader(name, value);
  // Otherwise Node.js would read the rest of a refused body, to reuse the connection.
  if (!request.complete) response.setHeader("connection", "close");
  // server.close() leaves busy connections open, and the worker would send its next task on this one.
  if ((response.socket as { server?: Server } | null)?.server?.listening === false) response.setHeader("connection", "close");
  response.end(body);
}

async function call(handler: FetchHandler, request: ParsedRequest, signal: AbortSignal): Promise<Response> {
  const headers = Object.entries(request.headers)
    .filter(([name]) => !name.startsWith(":"))
    .map(([name, value]): [string, string] => [name, String(value)]);
  // The endpoints refuse all other methods alike, and the Fetch API forbids some of them.
  if (request.method !== "POST") return handler(new Request("http://localhost/", { method: request.method === "OPTIONS" ? "OPTIONS" : "GET", headers }));
  const kept = [request.rawBody, request.body].find((value) => Buffer.isBuffer(value));
  // With status 503, tasks wait for the fix and use no attempts.
  if (!kept && request.readableDidRead) return textResponse(503, CONSUMED);
  return handler(new Request("http://localhost/", { method: "POST", headers, body: kept ?? bodyOf(request), duplex: "half", signal }));
}

/** Reads on demand. Unlike Readable.toWeb, canceling the stream leaves the socket open for the response. */
function bodyOf(request: IncomingMessage): ReadableStream<Uint8Array> | null {
  if (request.readableEnded) return null;
  const chunks = request[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, undefined>;
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done) controller.close();
        else controller.enqueue(value);
      },
    },
    { highWaterMark: 0 },
  );
}
