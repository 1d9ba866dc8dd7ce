import { type Action, ALL_TAGS, type RequiredScope } from "./permissions";

export type SectionName =
  | "All namespaces"
  | "Overview"
  | "Incidents"
  | "Jobs"
  | "Runs"
  | "Monitors"
  | "Alerting"
  | "Settings";

export interface NavItem {
  path: string;
  label: string;
  /** The menu entry under which the page is a tab. */
  section: SectionName;
  /** The shortcut key, pressed after `g`. */
  key: string;
  /** The server feature (`/api/v1/<feature>`) without which the item is hidden. */
  feature?: string;
  /** The permission without which the item is hidden. */
  needs?: [Action, RequiredScope?];
  /** Another path, which has no item of its own and highlights this one. */
  includes?: string;
  /** Further words by which the search finds the page. */
  keywords?: string;
  /** Whether few people need the page, so that its tab is behind "More". */
  isRare?: boolean;
}

/** All pages, in display order. */
export const NAV: readonly NavItem[] = [
  { path: "/", label: "Overview", section: "Overview", key: "o", includes: "/start" },
  { path: "/timeline", label: "Timeline", section: "Overview", key: "t" },
  {
    path: "/reliability",
    label: "Reliability",
    section: "Overview",
    key: "y",
    includes: "/digests",
  },
  { path: "/undone", label: "Undone work", section: "Overview", key: "n", keywords: "repair mark" },
  { path: "/incidents", label: "Incidents", section: "Incidents", key: "i", feature: "incidents" },
  { path: "/jobs", label: "Jobs", section: "Jobs", key: "j" },
  {
    path: "/calendars",
    label: "Calendars",
    section: "Jobs",
    key: "b",
    feature: "calendars",
    needs: ["read", ALL_TAGS],
    isRare: true,
  },
  {
    path: "/pools",
    label: "Pools",
    section: "Jobs",
    key: "p",
    feature: "pools",
    needs: ["read", ALL_TAGS],
    isRare: true,
  },
  { path: "/runners", label: "Runners", section: "Jobs", key: "u", feature: "runners" },
  { path: "/executions", label: "Runs", section: "Runs", key: "e", keywords: "executions history" },
  { path: "/monitors", label: "Monitors", section: "Monitors", key: "m", feature: "monitors" },
  {
    path: "/channels",
    label: "Channels",
    section: "Alerting",
    key: "h",
    feature: "channels",
    needs: ["read", ALL_TAGS],
    includes: "/boards",
  },
  {
    path: "/rules",
    label: "Rules",
    section: "Alerting",
    key: "r",
    feature: "rules",
    needs: ["read", ALL_TAGS],
  },
  {
    path: "/silences",
    label: "Silences",
    section: "Alerting",
    key: "q",
    feature: "silences",
    needs: ["read", ALL_TAGS],
  },
  {
    path: "/people",
    label: "People",
    section: "Settings",
    key: "w",
    feature: "people",
    needs: ["admin", ALL_TAGS],
    keywords: "invite users members team colleagues accounts roles reset password",
  },
  {
    path: "/keys",
    label: "API keys",
    section: "Settings",
    key: "k",
    feature: "keys",
    needs: ["admin"],
  },
  {
    path: "/secrets",
    label: "Secrets",
    section: "Settings",
    key: "s",
    feature: "secrets",
    needs: ["define", ALL_TAGS],
  },
  {
    path: "/credentials",
    label: "Credentials",
    section: "Settings",
    key: "d",
    feature: "credentials",
    needs: ["define", ALL_TAGS],
  },
  {
    path: "/cluster",
    label: "Cluster",
    section: "Settings",
    key: "c",
    needs: ["read", ALL_TAGS],
    keywords: "server nodes throughput start delay statistics",
  },
  {
    path: "/limits",
    label: "Limits",
    section: "Settings",
    key: "x",
    feature: "limits",
    needs: ["read", ALL_TAGS],
  },
  {
    path: "/audit",
    label: "Audit log",
    section: "Settings",
    key: "l",
    feature: "audit",
    needs: ["admin", ALL_TAGS],
  },
];

/** The first menu entry for users who can access several namespaces. */
export const ALL_NAMESPACES: NavItem = {
  path: "/namespaces",
  label: "All namespaces",
  section: "All namespaces",
  key: "a",
};

/** Whether the page at `pathname` belongs to the item. */
export function isCurrent(item: NavItem, pathname: string): boolean {
  const root = `/${pathname.split("/")[1] ?? ""}`;
  return root === item.path || root === item.includes;
}

/** An entry of the menu. It opens the first of its pages. */
export interface NavSection {
  name: SectionName;
  path: string;
  items: NavItem[];
}

export function sectionsOf(items: readonly NavItem[]): NavSection[] {
  const sections = new Map<SectionName, NavSection>();
  for (const item of items) {
    const section = sections.get(item.section) ?? {
      name: item.section,
      path: item.path,
      items: [],
    };
    section.items.push(item);
    sections.set(item.section, section);
  }
  return [...sections.values()];
}

/** The server features for which this UI has a page. */
const FEATURES_WITH_PAGE = new Set([
  "monitors",
  "incidents",
  "channels",
  "rules",
  "silences",
  "people",
  "keys",
  "secrets",
  "credentials",
  "runners",
  "calendars",
  "pools",
  "limits",
  "audit",
]);

/** The pages that the server's features and the user's permissions allow. */
export function navFor(
  features: ReadonlySet<string>,
  refusal: (action: Action, scope?: RequiredScope) => string | null,
  seesRunners = false,
): NavItem[] {
  // Somebody who is limited to tags cannot add a runner, so an empty list is of no use.
  const hidesRunners = !seesRunners && refusal("read", ALL_TAGS) !== null;
  return NAV.filter(
    (item) =>
      (!item.feature || (features.has(item.feature) && FEATURES_WITH_PAGE.has(item.feature))) &&
      !(item.path === "/runners" && hidesRunners) &&
      (!item.needs || refusal(...item.needs) === null),
  );
}
