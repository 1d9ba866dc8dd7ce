import { expect, it } from "vitest";
import type { SilenceOut } from "../api/schema";
import type { FieldError } from "../lib/fields";
import { MATCH_ALL } from "./scope";
import {
  describeSilenceTimes,
  newSilence,
  nextMorning,
  type SilenceForm,
  silenceFormOf,
  silenceFrom,
  silenceName,
} from "./silenceForm";

const ZONE = "Europe/Berlin";
const NOW = Date.parse("2026-12-24T09:00:00Z");

const silence = (overrides: Partial<SilenceOut>): SilenceOut => ({
  name: "nights",
  quick: false,
  enabled: true,
  version: 1,
  created_at: "2026-12-24T00:00:00Z",
  updated_at: "2026-12-24T00:00:00Z",
  when: MATCH_ALL,
  starts_at: null,
  ends_at: null,
  recurring: null,
  duration: null,
  passes: null,
  reason: "",
  active: false,
  until: null,
  next_at: null,
  ...overrides,
});

const recurring = (overrides: object) => ({
  timezone: ZONE,
  starts_at: null,
  ends_at: null,
  jitter: "0s",
  description: "",
  ...overrides,
});

it("converts between quiet hours and a schedule", () => {
  const nights = silence({ recurring: recurring({ cron: "0 22 * * MON-FRI" }), duration: "8h30m" });
  const form = silenceFormOf(nights, "UTC");
  expect(form).toMatchObject({ kind: "hours", from: "22:00", to: "06:30", days: [1, 2, 3, 4, 5] });
  expect(silenceFrom(form)).toMatchObject({
    recurring: { cron: "0 22 * * MON-FRI", timezone: ZONE },
    duration: "510m",
    starts_at: null,
  });
  expect(describeSilenceTimes(form, ZONE, NOW)).toBe("Mon to Fri from 22:00 to 06:30");
  expect(describeSilenceTimes(form, "UTC", NOW)).toBe(
    "Mon to Fri from 22:00 to 06:30, Europe/Berlin",
  );
});

it("preserves a schedule that is not quiet hours", () => {
  const weekends = silence({ recurring: recurring({ cron: "0 18 * * FRI" }), duration: "60h" });
  const form = silenceFormOf(weekends, ZONE);
  expect(form.kind).toBe("cron");
  expect(silenceFrom(form)).toMatchObject({ recurring: { cron: "0 18 * * FRI" }, duration: "60h" });
  const often = silence({ recurring: recurring({ every: "6h", anchor: "x" }), duration: "1h" });
  expect(silenceFrom(silenceFormOf(often, ZONE)).recurring).toMatchObject({
    every: "6h",
    anchor: "x",
  });
  expect(silenceFrom(silenceFormOf(often, ZONE)).recurring).not.toHaveProperty("cron");
});

it("describes when a silence applies", () => {
  const times = (overrides: object) =>
    describeSilenceTimes({ ...newSilence(ZONE), lasts: "until", ...overrides }, ZONE, NOW);
  expect(times({ lasts: "forever", ends_at: "2026-12-25T07:00:00Z" })).toBe("indefinitely");
  expect(times({ ends_at: "2026-12-25T07:00:00Z" })).toBe("until Fri 08:00");
  expect(times({ ends_at: "2026-12-24T08:30:00Z" })).toBe("ended 09:30");
  expect(times({ starts_at: "2026-12-24T10:00:00Z" })).toBe("starting 11:00");
  expect(times({ starts_at: "2026-12-24T10:00:00Z", ends_at: "2026-12-24T11:00:00Z" })).toBe(
    "starting 11:00, until 12:00",
  );
  expect(times({ kind: "hours", ends_at: "2026-12-25T07:00:00Z" })).toBe(
    "every day from 22:00 to 06:00, until Fri 08:00",
  );
  expect(times({ kind: "cron", cron: "", rest: { every: "14d" } })).toBe("every 14d for 8h");
  expect(times({ kind: "hours", from: "08:00", to: "08:00", days: [6, 0] })).toBe(
    "Sat and Sun from 08:00 for 24 hours",
  );
});

it("ends a new silence an hour after its start, unless it recurs", () => {
  const times = (overrides: object) =>
    describeSilenceTimes({ ...newSilence(ZONE), ...overrides }, ZONE, NOW);
  expect(times({})).toBe("until 11:00");
  expect(times({ starts_at: "2026-12-24T12:00:00Z" })).toBe("starting 13:00, until 14:00");
  expect(times({ starts_at: "2026-12-24T06:00:00Z" })).toBe("until 11:00");
  expect(silenceFrom({ ...newSilence(ZONE), kind: "hours" }).ends_at).toBeNull();
});

it("saves neither everything nor a missing end by default, and keeps both if they are stored", () => {
  const refused = (form: SilenceForm) => {
    const errors: FieldError[] = [];
    silenceFrom(form, errors);
    return errors.map(({ field }) => field);
  };
  const blank = newSilence(ZONE);
  expect(refused(blank)).toEqual(["when.kinds"]);
  expect(refused({ ...blank, everything: true })).toEqual([]);
  expect(refused({ ...blank, everything: true, lasts: "until" })).toEqual(["ends_at"]);
  const tagged = silenceFormOf(silence({ when: { ...MATCH_ALL, tags: ["db"] } }), ZONE);
  expect(refused(tagged)).toEqual([]);
  expect(refused({ ...tagged, when: MATCH_ALL })).toEqual(["when.kinds"]);
  const stored = silenceFormOf(silence({}), ZONE);
  expect(refused(stored)).toEqual([]);
  expect(silenceFrom(stored)).toMatchObject({ when: null, ends_at: null });
});

it("finds the next morning", () => {
  const next = (now: string) =>
    new Date(nextMorning(Date.parse(now), ZONE)).toISOString().slice(0, 16);
  expect(next("2026-12-24T02:00:00Z")).toBe("2026-12-24T07:00");
  expect(next("2026-12-24T06:30:00Z")).toBe("2026-12-25T07:00");
  expect(next("2026-12-24T20:00:00Z")).toBe("2026-12-25T07:00");
  // Across daylight saving transitions.
  expect(next("2026-10-24T20:00:00Z")).toBe("2026-10-25T07:00");
  expect(next("2026-03-28T20:00:00Z")).toBe("2026-03-29T06:00");
});

it("names a silence after its first subject", () => {
  expect(silenceName([{ name: "import" }], NOW)).toBe("import-2026-12-24-0900");
  expect(silenceName([{ name: "_Été!" }], NOW)).toMatch(/^[a-z0-9][a-z0-9._-]*$/);
  expect(silenceName([{ name: "x".repeat(100) }], NOW).length).toBeLessThanOrEqual(100);
  expect(silenceName([{ name: "é" }], NOW)).toBe("silence-2026-12-24-0900");
});
