import { taskEndpoint, toExpress, webhookEndpoint } from "@outrider-dev/client";
import express from "express";
import { handlers, placeOrder, writeDocument } from "./shop.mjs";

const secrets = process.env.WEBHOOK_SECRET;
const app = express();

// Signatures cover the raw body, so these routes precede the body parser. They must also precede cors(), which answers OPTIONS.
app.all("/tasks", toExpress(taskEndpoint({ secrets, handlers })));
app.post("/events", toExpress(webhookEndpoint({ secrets, handler: writeDocument.bind(null, "invoice") })));
app.use(express.text({ type: () => true }));

app.post("/orders", async (request, response) => {
  await placeOrder(request.body);
  response.sendStatus(204);
});

const server = app.listen(Number(process.env.PORT ?? 8080), "127.0.0.1");
process.once("SIGTERM", () => server.close(() => process.exit()));
