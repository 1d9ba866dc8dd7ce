import type { ComponentType } from "react";
import type { RouteObject } from "react-router";
import { alertRoutes } from "./alerts/routes";
import { PageError } from "./components/PageError";
import { NotFound } from "./pages/NotFound";
import Overview from "./pages/Overview";
import { Loading, Root } from "./Root";

type Page = { default: ComponentType };

/** A lazy route, whose code is loaded on the first visit. */
function lazyPage(load: () => Promise<Page>) {
  return async () => ({ Component: (await load()).default });
}

/** Paths are relative to `/ns/NAME`; see `lib/namespace.ts`. */
export const routes: RouteObject[] = [
  {
    path: "/",
    element: <Root />,
    hydrateFallbackElement: <Loading />,
    errorElement: <PageError whole />,
    children: [
      {
        // A nested error boundary keeps the navigation visible when a page fails.
        errorElement: <PageError />,
        children: [
          { index: true, element: <Overview /> },
          { path: "start/:start?/:step?", lazy: lazyPage(() => import("./pages/Start")) },
          { path: "namespaces", lazy: lazyPage(() => import("./pages/Namespaces")) },
          { path: "undone", lazy: lazyPage(() => import("./pages/Undone")) },
          { path: "timeline", lazy: lazyPage(() => import("./pages/Timeline")) },
          { path: "jobs", lazy: lazyPage(() => import("./pages/Jobs")) },
          { path: "jobs/new", lazy: lazyPage(() => import("./pages/Editor")) },
          { path: "jobs/-/:ref", lazy: lazyPage(() => import("./pages/Lookup")) },
          { path: "jobs/:ref", lazy: lazyPage(() => import("./pages/Job")) },
          { path: "jobs/:ref/edit", lazy: lazyPage(() => import("./pages/Editor")) },
          { path: "executions", lazy: lazyPage(() => import("./pages/Executions")) },
          { path: "executions/:ref", lazy: lazyPage(() => import("./pages/Execution")) },
          { path: "monitors", lazy: lazyPage(() => import("./pages/Monitors")) },
          { path: "monitors/new", lazy: lazyPage(() => import("./pages/MonitorEditor")) },
          { path: "monitors/-/:ref", lazy: lazyPage(() => import("./pages/Lookup")) },
          { path: "monitors/:ref", lazy: lazyPage(() => import("./pages/Monitor")) },
          { path: "monitors/:ref/edit", lazy: lazyPage(() => import("./pages/MonitorEditor")) },
          ...alertRoutes,
          { path: "runners", lazy: lazyPage(() => import("./pages/Runners")) },
          { path: "reliability", lazy: lazyPage(() => import("./pages/Reliability")) },
          { path: "digests", lazy: lazyPage(() => import("./pages/Digests")) },
          { path: "digests/new", lazy: lazyPage(() => import("./pages/Digest")) },
          { path: "digests/:ref", lazy: lazyPage(() => import("./pages/Digest")) },
          { path: "cluster", lazy: lazyPage(() => import("./pages/Cluster")) },
          { path: "credentials", lazy: lazyPage(() => import("./pages/Credentials")) },
          { path: "calendars", lazy: lazyPage(() => import("./pages/Calendars")) },
          { path: "calendars/new", lazy: lazyPage(() => import("./pages/Calendar")) },
          { path: "calendars/:ref", lazy: lazyPage(() => import("./pages/Calendar")) },
          { path: "pools", lazy: lazyPage(() => import("./pages/Pools")) },
          { path: "pools/new", lazy: lazyPage(() => import("./pages/PoolEditor")) },
          { path: "pools/:ref", lazy: lazyPage(() => import("./pages/Pool")) },
          { path: "pools/:ref/edit", lazy: lazyPage(() => import("./pages/PoolEditor")) },
          { path: "people", lazy: lazyPage(() => import("./pages/People")) },
          { path: "keys", lazy: lazyPage(() => import("./pages/Keys")) },
          { path: "secrets", lazy: lazyPage(() => import("./pages/Secrets")) },
          { path: "limits", lazy: lazyPage(() => import("./pages/Limits")) },
          { path: "audit", lazy: lazyPage(() => import("./pages/Audit")) },
          { path: "sign-in", lazy: lazyPage(() => import("./pages/SignIn")) },
          { path: "*", element: <NotFound /> },
        ],
      },
    ],
  },
];
