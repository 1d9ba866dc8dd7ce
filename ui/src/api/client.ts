/**
 * The client through which the UI sends every request. Its middleware adds the session's headers
 * and shows the server's warnings, so the linter forbids `fetch` and a second client elsewhere.
 */

import { stringify } from "lossless-json";
// biome-ignore lint/style/noRestrictedImports: This is the only client.
import createClient, { type Middleware } from "openapi-fetch";
import { SERVER_URL } from "../lib/base";
import { serverTime } from "../lib/clock";
import { fetchOnce } from "./once";
import { ApiError } from "./problem";
import type { Problem, paths } from "./schema";

/** The session's values for request headers; set by `session.tsx` and `Toasts.tsx`. */
export const requestContext: {
  csrf: string | null;
  namespace: string | null;
  /** Called when a request returns 401. */
  onSignedOut: () => void;
  /** Called with the `Tocsin-Warning` of a change that succeeded. */
  onWarning: (text: string) => void;
} = { csrf: null, namespace: null, onSignedOut: () => {}, onWarning: () => {} };

const SAFE_METHODS = new Set(["GET", "HEAD", "OPTIONS"]);

const NAMESPACE = "Tocsin-Namespace";

const sessionMiddleware: Middleware = {
  onRequest({ request, schemaPath }) {
    const { headers, method } = request;
    // Session routes get no namespace, because the key that signs in may have no access to this one.
    const current = schemaPath.startsWith("/api/v1/session") ? null : requestContext.namespace;
    const namespace = headers.get(NAMESPACE) ?? current;
    if (namespace) headers.set(NAMESPACE, namespace);
    else headers.delete(NAMESPACE);
    if (requestContext.csrf && !SAFE_METHODS.has(method))
      headers.set("Tocsin-CSRF", requestContext.csrf);
    return request;
  },
  onResponse({ request, response, schemaPath }) {
    serverTime.synchronize(response.headers.get("date"));
    if (response.status === 401) requestContext.onSignedOut();
    const warning = response.headers.get("tocsin-warning");
    // The mark dialog asks for its preview before the user can enter what the warning asks for.
    const isChange = !(SAFE_METHODS.has(request.method) || schemaPath.endsWith("}/marks:preview"));
    if (warning && response.ok && isChange) requestContext.onWarning(warning);
    return response;
  },
};

/** The API client, with types generated from the OpenAPI document. */
export const api = createClient<paths>({
  baseUrl: SERVER_URL,
  fetch: fetchOnce,
  // `JSON.stringify` cannot write the exact numbers that definitions hold.
  bodySerializer: (body) => stringify(body),
});
api.use(sessionMiddleware);

/** The headers of a request for another namespace than the page's, or with `null`, for none. */
export function inNamespace(namespace: string | null | undefined) {
  return { [NAMESPACE]: namespace === null ? "" : namespace };
}

/** The option of a request that waits for the rate limit instead of failing with status 429. */
export const RETRY_429 = { fetch: fetchWithinRateLimit };

/**
 * The options of a request that reads or saves definitions. The response stays text, because
 * `JSON.parse` would round large integers. A bulk action sends hundreds of these requests, and
 * must not fail halfway because of the rate limit.
 */
export const FOR_DEFINITIONS = { ...RETRY_429, parseAs: "text" } as const;

const MAX_RETRY_AFTER_SECONDS = 60;

async function fetchWithinRateLimit(request: Request): Promise<Response> {
  for (;;) {
    const response = await fetchOnce(request.clone());
    const seconds = Number(response.headers.get("retry-after")) || 1;
    if (response.status !== 429 || seconds > MAX_RETRY_AFTER_SECONDS) return response;
    await new Promise((resolve) => setTimeout(resolve, seconds * 1_000));
  }
}

interface FetchResult<T> {
  data?: T;
  error?: unknown;
  response: Response;
}

/** Returns the body of a successful response. HTTP and network errors throw an `ApiError`. */
export async function unwrap<T>(request: Promise<FetchResult<T>>): Promise<T> {
  return (await unwrapResponse(request)).data as T;
}

/** Returns the body and the `Response`. HTTP and network errors throw an `ApiError`. */
export async function unwrapResponse<T>(request: Promise<FetchResult<T>>): Promise<FetchResult<T>> {
  let result: FetchResult<T>;
  try {
    result = await request;
  } catch (error) {
    if (error instanceof DOMException && error.name === "AbortError") throw error;
    throw new ApiError(0, undefined);
  }
  if (!result.response.ok) {
    throw new ApiError(result.response.status, asProblem(result.error));
  }
  return result;
}

function asProblem(error: unknown): Partial<Problem> | undefined {
  return typeof error === "object" && error !== null ? (error as Partial<Problem>) : undefined;
}
