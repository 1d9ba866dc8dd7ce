import { BASE } from "../lib/base";

interface Prefetch {
  responses: Record<string, Promise<Response> | undefined>;
  /** The namespace that the requests were sent with; `null` means the key's own. */
  namespace: string | null;
  at: number;
}

declare global {
  interface Window {
    tocsinEarly?: Prefetch;
  }
}

/** Prefetched responses older than this many milliseconds are discarded. */
const MAX_AGE_MS = 5_000;

/**
 * A `fetch` that first looks for a response that `early.js` has prefetched. Each is used at most
 * once, and only for the same namespace.
 */
export async function earlyFetch(request: Request): Promise<Response> {
  const url = new URL(request.url);
  const path = url.pathname.slice(BASE.length) + url.search;
  const prefetched = request.method === "GET" ? consumePrefetched(path, request.headers) : null;
  if (prefetched) {
    try {
      const response = await prefetched;
      if (response.ok && !request.signal.aborted) return response;
    } catch {
      // The prefetch failed; fall through to a normal request.
    }
  }
  // biome-ignore lint/style/noRestrictedGlobals: The client sends its requests through this line.
  return fetch(request);
}

function consumePrefetched(path: string, headers: Headers): Promise<Response> | null {
  const early = window.tocsinEarly;
  const response = early?.responses[path];
  if (!early || !response) return null;
  delete early.responses[path];
  const fresh = Date.now() - early.at < MAX_AGE_MS;
  // A request without a namespace uses the key's own, so `null` counts as a match.
  const namespace = headers.get("Tocsin-Namespace");
  const sameNamespace =
    early.namespace === null || namespace === null || early.namespace === namespace;
  return fresh && sameNamespace ? response : null;
}
