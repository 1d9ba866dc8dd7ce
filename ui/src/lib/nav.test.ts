import { expect, it } from "vitest";
import { isCurrent, NAV, navFor, sectionsOf } from "./nav";

const all = () => null;

it("shows only what the server has", () => {
  const labels = navFor(new Set(), all).map((item) => item.label);
  expect(labels).toEqual([
    "Overview",
    "Timeline",
    "Reliability",
    "Undone work",
    "Jobs",
    "Runs",
    "Cluster",
  ]);
});

it("opens a section at the first page that the user may see", () => {
  const has = new Set(["keys", "secrets"]);
  const settings = (refusal: (action: string) => string | null) =>
    sectionsOf(navFor(has, refusal)).at(-1)?.path;
  const viewer = (action: string) => (action === "read" ? null : "no");
  expect([settings(all), settings(viewer)]).toEqual(["/keys", "/cluster"]);
});

it("shows somebody who is limited to tags no cluster, and runners only if they have any", () => {
  const has = new Set(["runners"]);
  const limited = (_: string, scope?: { allTags?: boolean }) => (scope?.allTags ? "no" : null);
  const pages = (items: { path: string }[]) =>
    items.map(({ path }) => path).filter((path) => ["/runners", "/cluster"].includes(path));
  expect(pages(navFor(has, limited, false))).toEqual([]);
  expect(pages(navFor(has, limited, true))).toEqual(["/runners"]);
  expect(pages(navFor(has, all, false))).toEqual(["/runners", "/cluster"]);
});

it("shows admin pages only to admins", () => {
  const has = new Set(["session", "keys", "secrets", "audit"]);
  expect(navFor(has, all).map((item) => item.path)).toContain("/keys");
  const refuse = (action: string) => (action === "read" ? null : "no");
  expect(navFor(has, refuse).map((item) => item.path)).not.toContain("/keys");
});

it("lists the optional pages, and gives each item a unique shortcut", () => {
  expect(NAV.map((item) => item.label)).toEqual(
    expect.arrayContaining(["Monitors", "Incidents", "Channels", "Rules", "Silences"]),
  );
  expect(new Set(NAV.map((item) => item.key)).size).toBe(NAV.length);
});

it.each([
  ["/", "Overview"],
  ["/jobs/boards/edit", "Jobs"],
  ["/boards/new", "Channels"],
  ["/digests", "Reliability"],
])("marks one item as current on %s", (pathname, label) => {
  expect(NAV.filter((item) => isCurrent(item, pathname)).map((item) => item.label)).toEqual([
    label,
  ]);
});
