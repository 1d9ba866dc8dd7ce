import { MantineProvider } from "@mantine/core";
import { renderToStaticMarkup } from "react-dom/server";
import { MemoryRouter } from "react-router";
import { expect, it } from "vitest";
import type { MonitorOut } from "../api/schema";
import FULL from "./full-monitor.test.json";
import { MonitorSettings } from "./MonitorSettings";

const NOT_IN_SETTINGS = {
  name: "The page's header shows it.",
  title: "The page's header shows it.",
  description: "The page's header shows it.",
  tags: "The page's header shows them.",
  owner: "The health panel shows it.",
  links: "The health panel shows them.",
  ping_id: "It is part of the ping URL.",
  metadata: "It holds the data of programs.",
};

// The keywords are shown only while they apply.
const MONITOR = { ...FULL, ignore_keywords: false, created_at: "2027-01-01T00:00:00Z" };

function render(monitor: object): string {
  return renderToStaticMarkup(
    <MantineProvider>
      <MemoryRouter>
        <MonitorSettings monitor={monitor as MonitorOut} />
      </MemoryRouter>
    </MantineProvider>,
  );
}

function otherThan(value: unknown): unknown {
  if (typeof value === "boolean") return !value;
  return Array.isArray(value) ? [] : typeof value === "number" ? value + 1 : null;
}

it.each(Object.keys(FULL).filter((field) => !(field in NOT_IN_SETTINGS)))(
  "a monitor's settings show %s",
  (field) => {
    const changed = { ...MONITOR, [field]: otherThan(MONITOR[field as keyof typeof FULL]) };
    expect(render(changed)).not.toBe(render(MONITOR));
  },
);
