// apiOutcome, with the errors of real SDKs against a mock. run sdks installs them.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, test } from "node:test";
import { apiOutcome, Fail, HoldType, Retry } from "../src/index.js";

const REASON = "the reason of the provider";
const messages = [{ role: "user", content: "hello" }];
const load = (name: string) => import(name);

const sdks: Record<string, (url: string) => Promise<unknown>> = {
  async openai(baseURL) {
    const { OpenAI } = await load("openai");
    return new OpenAI({ baseURL, apiKey: "k", maxRetries: 0 }).chat.completions.create({ model: "m", messages });
  },
  async anthropic(baseURL) {
    const { Anthropic } = await load("@anthropic-ai/sdk");
    return new Anthropic({ baseURL, apiKey: "k", maxRetries: 0 }).messages.create({ model: "m", max_tokens: 1, messages });
  },
  async bedrock(endpoint) {
    const { BedrockRuntime } = await load("@aws-sdk/client-bedrock-runtime");
    const { NodeHttpHandler } = await load("@smithy/node-http-handler");
    const credentials = { accessKeyId: "k", secretAccessKey: "s" };
    return new BedrockRuntime({ endpoint, region: "us-east-1", credentials, maxAttempts: 1, requestHandler: new NodeHttpHandler() }).invokeModel({ modelId: "m", body: "{}" });
  },
  async stripe(url) {
    const { Stripe } = await load("stripe");
    const { hostname: host, port } = new URL(url);
    return new Stripe("sk_test", { host, port, protocol: "http", maxNetworkRetries: 0 }).paymentIntents.create({ amount: 1, currency: "usd" });
  },
  async octokit(baseUrl) {
    const { request } = await load("@octokit/request");
    return request("GET /user", { baseUrl });
  },
};

/** Without a status, the API refuses the connection. */
async function outcomeOf(sdk: string, status?: number, type = "api_error"): Promise<Error> {
  const server = createServer((request, response) => {
    response.writeHead(status ?? 0, { "content-type": "application/json", "retry-after": "7", connection: "close" });
    request.resume().on("end", () => response.end(JSON.stringify({ message: REASON, error: { type, message: REASON } })));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  if (!status) await once(server.close(), "close");
  try {
    return await (sdks[sdk] ?? assert.fail(sdk))(url).then(() => assert.fail("the call has succeeded"), (error) => apiOutcome(error));
  } finally {
    server.close();
  }
}

describe("SDKs", { skip: !process.env["OUTRIDER_TEST_SDKS"] }, () => {
  for (const sdk of Object.keys(sdks)) {
    test(sdk, async () => {
      for (const [status, kind] of [[429, HoldType], [503, HoldType], [400, Retry], [500, Retry]] as const) {
        const outcome = await outcomeOf(sdk, status);
        assert.ok(outcome instanceof kind, outcome);
        assert.equal(outcome.retryAfter, kind === HoldType ? "7" : undefined);
        assert.match(outcome.message, new RegExp(`^the API answered ${status}: .*${REASON}`));
      }
      const refused = await outcomeOf(sdk);
      assert.ok(refused instanceof HoldType, refused);
    });
  }
  test("a declined card", async () => {
    assert.ok((await outcomeOf("stripe", 402, "card_error")) instanceof Fail);
  });
});
