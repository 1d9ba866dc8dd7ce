import { expect, it } from "vitest";
import { crontabOf, snippetsFor } from "./snippets";

const PING = "https://tocsin.example/ping/0c5a8e4e-7f57-4a0b-8d0e-3f5b1c2d4e6f";

const written = (more = {}) =>
  snippetsFor({
    name: "nightly.import",
    ping: PING,
    cron: "0 2 * * 1-5",
    timezone: "Europe/Berlin",
    origin: "https://tocsin.example",
    namespace: "payments",
    ...more,
  });

it("pings by POST, which every monitor counts", () => {
  const calls = written().flatMap(({ text }) => text.match(/curl .*?https/g) ?? []);
  expect(calls).toHaveLength(8);
  for (const call of calls) expect(call).toContain('-d ""');
});

it("retries a refused connection for the result, but does not delay the start", () => {
  const calls = written().flatMap(({ text }) => text.match(/curl .*?https\S*/g) ?? []);
  for (const call of calls) {
    expect(call.includes("--retry 7 --retry-connrefused")).toBe(!call.includes("/start"));
  }
});

it("inserts the ping URL and the schedule", () => {
  expect(written().map((snippet) => snippet.label)).toEqual([
    "crontab",
    "tocsin exec",
    "systemd",
    "Kubernetes",
    "GitHub Actions",
    "Python",
    "TypeScript",
    "Go",
    "PowerShell",
  ]);
  for (const { label, text } of written()) {
    expect(text).toContain(
      label === "tocsin exec" ? "--namespace payments --monitor nightly.import" : PING,
    );
    expect(text).not.toMatch(/undefined|null,|\$\{(?!\{)/);
  }
  expect(written()[0]?.text).toMatch(/^0 2 \* \* 1-5 curl .*\/start; .*\/\$\?$/);
});

it("shows a placeholder if the ping URL is hidden", () => {
  for (const { text } of written({ ping: null })) expect(text).not.toContain("/ping/0");
});

it("generates names that Kubernetes and GitHub accept", () => {
  const texts = written({ name: "0_a.b".padEnd(99, "x") }).map((snippet) => snippet.text);
  expect(texts[3]).toMatch(/name: [a-z0-9-]{1,52}\n/);
  expect(texts[4]).toMatch(/\n {2}job-0_a-bx+:\n/);
});

it.each([
  [{ cron: "*/5 8-18 * * MON-FRI" }, "*/5 8-18 * * MON-FRI"],
  [{ cron: "0  2 * * *" }, "0 2 * * *"],
  [{ cron: "@hourly" }, "0 * * * *"],
  // A crontab supports neither seconds nor the last day of a month.
  [{ cron: "30 0 2 * * *" }, null],
  [{ cron: "0 2 L * *" }, null],
  [{ every: "1h" }, "0 * * * *"],
  [{ every: "15m" }, "*/15 * * * *"],
  [{ every: "12h" }, "0 */12 * * *"],
  [{ every: "7m" }, null],
  [{ every: "90m" }, null],
  [null, null],
])("writes %j for a crontab as %s", (schedule, line) => {
  expect(crontabOf(schedule)).toBe(line);
});
