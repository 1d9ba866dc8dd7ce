import { IconBook2 } from "@tabler/icons-react";
import { useLocation } from "react-router";
import { BASE } from "../lib/base";

/** The page of the manual for each first segment of a route. */
const PAGES: Record<string, string> = {
  "": "concepts.md",
  start: "usage/ui.md#first-steps",
  namespaces: "guides/teams.md",
  people: "guides/teams.md",
  timeline: "usage/report.md",
  undone: "usage/repair.md",
  jobs: "usage/http-jobs.md",
  executions: "usage/lifecycle.md",
  monitors: "monitoring/monitors.md",
  incidents: "monitoring/alerts.md",
  channels: "monitoring/channels.md",
  rules: "monitoring/rules.md#rules",
  silences: "monitoring/silences.md",
  boards: "monitoring/slack.md#boards",
  runners: "commands/runner.md",
  reliability: "monitoring/reliability.md",
  digests: "monitoring/reliability.md",
  cluster: "clusters/cluster.md",
  credentials: "calls/credentials.md",
  calendars: "usage/calendars.md",
  pools: "usage/pools.md",
  keys: "operations/keys.md",
  secrets: "calls/secrets.md",
  limits: "operations/limits.md",
  audit: "operations/audit.md",
};

/** Opens the part of the manual that describes the current page. The server has a copy. */
export function ManualLink() {
  const page = PAGES[useLocation().pathname.split("/")[1] ?? ""];
  return (
    <a
      className="side-button"
      href={`${BASE}/manual/${page ? `docs/${page}` : ""}`}
      target="_blank"
      rel="noreferrer"
    >
      <IconBook2 size={16} stroke={1.75} aria-hidden="true" /> Help for this page
    </a>
  );
}
