// Runs npm's oidc-provider with the configuration that oidc_provider.py writes.
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";

const config = JSON.parse(readFileSync(process.argv[2], "utf8"));
const { default: Provider } = await import(config.module);

const provider = new Provider(config.issuer, {
  clients: config.clients,
  jwks: { keys: config.keys },
  cookies: { keys: ["test"] },
  scopes: ["openid", "read", "write"],
  claims: { email: ["email", "email_verified"], profile: ["name", "groups"] },
  pkce: { required: () => true },
  ttl: { ClientCredentials: config.token_ttl },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...config.accounts[sub] }) }),
  // The built-in pages load fonts from the internet.
  renderError: (ctx, error) => {
    ctx.body = error;
  },
  features: {
    devInteractions: { enabled: false },
    rpInitiatedLogout: { enabled: false },
    clientCredentials: { enabled: true },
    introspection: { enabled: true, allowedPolicy: () => true },
    revocation: { enabled: true },
    resourceIndicators: {
      getResourceServerInfo: (_, audience) => ({
        audience,
        scope: "read write",
        accessTokenFormat: "jwt",
      }),
    },
  },
});

const requests = {};
provider.use(async (ctx, next) => {
  requests[ctx.path] = (requests[ctx.path] ?? 0) + 1;
  if (ctx.path === "/requests") ctx.body = requests;
  else if (!ctx.path.startsWith("/interaction/")) await next();
  else if (ctx.method === "POST") await signIn(ctx);
  else ctx.body = '<form method="post"><input name="login"><button>Continue</button></form>';
});

async function signIn(ctx) {
  const accountId = new URLSearchParams(await text(ctx.req)).get("login");
  const { params } = await provider.interactionDetails(ctx.req, ctx.res);
  let result = { error: "access_denied", error_description: "unknown account" };
  if (accountId in config.accounts) {
    const grant = new provider.Grant({ accountId, clientId: params.client_id });
    grant.addOIDCScope(params.scope);
    result = { login: { accountId }, consent: { grantId: await grant.save() } };
  }
  ctx.status = 303;
  ctx.redirect(await provider.interactionResult(ctx.req, ctx.res, result));
}

const { hostname, port } = new URL(config.issuer);
provider.listen(Number(port), hostname, () => console.log("listening"));
