import { type Action, ALL_TAGS, type RequiredScope } from "./permissions";

export interface NavItem {
  path: string;
  label: string;
  group: "Status" | "Workloads" | "Alerts" | "System";
  /** The shortcut key, pressed after `g`. */
  key: string;
  /** The server feature (`/api/v1/<feature>`) without which the item is hidden. */
  feature?: string;
  /** The permission without which the item is hidden. */
  needs?: [Action, RequiredScope?];
  /** The path of another section that has no item of its own and highlights this one. */
  includes?: string;
}

/** All sidebar items, in display order. */
export const NAV: readonly NavItem[] = [
  { path: "/", label: "Overview", group: "Status", key: "o" },
  { path: "/incidents", label: "Incidents", group: "Status", key: "i", feature: "incidents" },
  { path: "/timeline", label: "Timeline", group: "Status", key: "t" },
  { path: "/reliability", label: "Reliability", group: "Status", key: "y", includes: "/digests" },
  { path: "/jobs", label: "Jobs", group: "Workloads", key: "j" },
  { path: "/executions", label: "Executions", group: "Workloads", key: "e" },
  { path: "/monitors", label: "Monitors", group: "Workloads", key: "m", feature: "monitors" },
  { path: "/calendars", label: "Calendars", group: "Workloads", key: "b", feature: "calendars" },
  { path: "/pools", label: "Pools", group: "Workloads", key: "p", feature: "pools" },
  { path: "/runners", label: "Runners", group: "Workloads", key: "u", feature: "runners" },
  {
    path: "/channels",
    label: "Channels",
    group: "Alerts",
    key: "h",
    feature: "channels",
    includes: "/boards",
  },
  { path: "/rules", label: "Rules", group: "Alerts", key: "r", feature: "rules" },
  { path: "/silences", label: "Silences", group: "Alerts", key: "q", feature: "silences" },
  { path: "/cluster", label: "Cluster", group: "System", key: "c" },
  {
    path: "/keys",
    label: "API keys",
    group: "System",
    key: "k",
    feature: "keys",
    needs: ["admin"],
  },
  {
    path: "/secrets",
    label: "Secrets",
    group: "System",
    key: "s",
    feature: "secrets",
    needs: ["define", ALL_TAGS],
  },
  {
    path: "/credentials",
    label: "Credentials",
    group: "System",
    key: "d",
    feature: "credentials",
    needs: ["define", ALL_TAGS],
  },
  { path: "/limits", label: "Limits", group: "System", key: "x", feature: "limits" },
  {
    path: "/audit",
    label: "Audit log",
    group: "System",
    key: "l",
    feature: "audit",
    needs: ["admin", ALL_TAGS],
  },
];

/** The first sidebar item for users who can access several namespaces. */
export const ALL_NAMESPACES: NavItem = {
  path: "/namespaces",
  label: "All namespaces",
  group: "Status",
  key: "a",
};

/** Whether the page at `pathname` belongs to the item. */
export function isCurrent(item: NavItem, pathname: string): boolean {
  const section = `/${pathname.split("/")[1] ?? ""}`;
  return section === item.path || section === item.includes;
}

/** The server features for which this UI has a page. */
const FEATURES_WITH_PAGE = new Set([
  "monitors",
  "incidents",
  "channels",
  "rules",
  "silences",
  "keys",
  "secrets",
  "credentials",
  "runners",
  "calendars",
  "pools",
  "limits",
  "audit",
]);

/** The sidebar items that the server's features and the user's permissions allow. */
export function navFor(
  features: ReadonlySet<string>,
  refusal: (action: Action, scope?: RequiredScope) => string | null,
): NavItem[] {
  return NAV.filter(
    (item) =>
      (!item.feature || (features.has(item.feature) && FEATURES_WITH_PAGE.has(item.feature))) &&
      (!item.needs || refusal(...item.needs) === null),
  );
}
