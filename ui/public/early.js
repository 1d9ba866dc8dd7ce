// Runs before the application bundle has loaded, and before the first paint.
(() => {
  let scheme = "auto";
  let namespace = null;
  try {
    scheme = localStorage.getItem("mantine-color-scheme-value") || "auto";
    namespace = localStorage.getItem("tocsin.namespace");
  } catch {}

  // Pages are always below the path of the public URL, even if opened without the proxy.
  const base = document.querySelector('meta[name="tocsin-base"]')?.content ?? "";
  if (!`${location.pathname}/`.startsWith(`${base}/`)) {
    history.replaceState(null, "", base + location.pathname + location.search + location.hash);
  }

  // The namespace in the URL takes precedence; see `lib/namespace.ts`.
  const page = location.pathname.slice(base.length);
  const [, urlNamespace, route] = /^(?:\/ns\/([a-z0-9._-]+))?(.*)$/.exec(page);
  namespace = urlNamespace ?? namespace;

  // Apply the saved colour scheme now, so that a dark page does not flash white.
  const dark =
    scheme === "dark" || (scheme === "auto" && matchMedia("(prefers-color-scheme: dark)").matches);
  document.documentElement.setAttribute("data-mantine-color-scheme", dark ? "dark" : "light");

  // Prefetch the overview's data while the bundle loads. `api/early.ts` uses each response once.
  const responses = {};
  const prefetch = (path, headers = namespace ? { "Tocsin-Namespace": namespace } : {}) => {
    // biome-ignore lint/style/noRestrictedGlobals: The client handles these responses once it loads.
    responses[path] = fetch(base + path, { headers });
    responses[path].catch(() => {});
    return responses[path];
  };
  window.tocsinEarly = { responses, namespace, at: Date.now() };
  const isOverview = route.length <= 1 && location.search === "";
  const features = document.querySelector('meta[name="tocsin-features"]')?.content ?? "";
  const session = features.split(" ").includes("session");
  const prefetchOverview = () => {
    if (!isOverview) return;
    prefetch("/healthz");
    prefetch("/api/v1/stats?window=1h&step=1m");
    prefetch("/readyz");
    prefetch("/api/v1/incidents?open=true&limit=50");
    prefetch("/api/v1/alerting");
    prefetch("/api/v1/attention:summary?limit=10");
    prefetch("/api/v1/undone?ranges=true&limit=1");
    prefetch("/api/v1/executions?retrying=true&limit=100");
    prefetch("/api/v1/timeline/report?since=24h&limit=1");
    prefetch("/api/v1/cluster");
    prefetch("/api/v1/restore");
    prefetch("/api/v1/demo");
  };
  if (!session) prefetchOverview();
  else {
    prefetch("/api/v1/session", {})
      .then((response) => response.ok && prefetchOverview())
      .catch(() => {});
  }
})();
