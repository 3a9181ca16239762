// Usage: node provider.mjs REDIRECT_URL
// Runs an OpenID provider on a free loopback port, and prints its URL. Any login name
// is accepted, and is also the user's group.
import { once } from "node:events";
import { createServer } from "node:http";
import process from "node:process";
import Provider from "oidc-provider";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());

/** @param {string} name */
function profile(name) {
  return { email: `${name}@example.com`, email_verified: name !== "unverified", groups: [name] };
}

const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [
    {
      client_id: "outrider",
      client_secret: "test-secret",
      redirect_uris: [process.argv[2]],
      grant_types: ["authorization_code", "client_credentials"],
    },
  ],
  pkce: { required: () => true },
  claims: { email: ["email", "email_verified"], profile: ["groups"] },
  findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, ...profile(id) }) }),
  extraTokenClaims: () => profile("oncall"),
  features: {
    clientCredentials: { enabled: true },
    resourceIndicators: {
      getResourceServerInfo: (_, audience) => ({ scope: "", audience, accessTokenFormat: "jwt" }),
    },
  },
});
server.on("request", provider.callback());
process.stdout.write(`issuer ${provider.issuer}\n`);
