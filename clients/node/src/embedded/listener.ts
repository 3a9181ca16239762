import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type EndpointOptions, serveTasks, type TaskHandlers } from "../endpoint.js";
import type { IncomingHeaders, Serve } from "../exchange.js";
import { failure, INTERRUPTED, Interruption } from "../outcome.js";

/** Only the child ends connections. After a handler has blocked the event loop, a timeout here would drop a task's request. */
const NO_TIMEOUTS = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };

/** The private loopback server through which the child calls the handlers. */
export class Listener {
  /** While it is false, tasks are refused without using an attempt. */
  accepting = true;
  private readonly secret = `whsec_${randomBytes(32).toString("base64")}`;
  private readonly requests = new Set<AbortController>();
  private readonly serve: Serve;
  private readonly server = createServer({ ...NO_TIMEOUTS, maxHeaderSize: 1 << 20 }, (request, response) => void this.respond(request, response));

  constructor(handlers: TaskHandlers, options: Omit<EndpointOptions, "secrets">, warn?: (message: string) => unknown) {
    this.serve = serveTasks({ ...options, handlers, secrets: this.secret }, warn);
  }

  /** Returns the child's setting `tasks`. */
  async listen(): Promise<{ url: string; secret: string }> {
    // Without `exclusive`, the workers of a cluster would share one port.
    await once(this.server.listen({ host: "127.0.0.1", port: 0, exclusive: true }), "listening");
    return { url: `http://127.0.0.1:${(this.server.address() as AddressInfo).port}/`, secret: this.secret };
  }

  /** Aborts the signals of the running handlers, and refuses further tasks. */
  interrupt(): void {
    this.accepting = false;
    for (const request of this.requests) request.abort(new Interruption());
  }

  close(): void {
    this.server.close().closeAllConnections();
  }

  private async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const controller = new AbortController();
    this.requests.add(controller);
    response.once("close", () => {
      this.requests.delete(controller);
      if (!response.writableFinished) controller.abort();
    });
    const { method = "" } = request;
    const incoming = { method, headers: headersOf(request), body: request, bodyUsed: false, signal: controller.signal };
    const reply = method === "POST" && !this.accepting ? INTERRUPTED : await this.serve(incoming).catch(failure);
    response.writeHead(reply.status, reply.headers);
    response.end(reply.body);
  }
}

function headersOf({ headers }: IncomingMessage): IncomingHeaders {
  return {
    get: (name) => headers[name]?.toString() ?? null,
    *[Symbol.iterator]() {
      for (const name in headers) yield [name, String(headers[name])];
    },
  };
}
