import { createServer } from "node:http";
import { Outbox, taskEndpoint, toExpress } from "@outrider-dev/client";
import pg from "pg";

const endpoint = taskEndpoint({
  secrets: process.env.WEBHOOK_SECRET,
  handlers: { Greet: ({ payload }) => console.log("Hello,", payload) },
});
createServer(toExpress(endpoint)).listen(Number(process.env.PORT ?? 8080), "127.0.0.1");

const client = new pg.Client(process.env.OUTRIDER_DB);
await client.connect();
await client.query("begin");
await new Outbox().enqueueTask(client, { type: "Greet", payload: { name: "Ada" } });
await client.query("commit");
await client.end();
