import { expect, it } from "vitest";
import type { BandOut } from "../api/schema";
import { beganBetween, describeBand, NO_BANDS } from "./bands";

const ZONE = "Europe/Berlin";
const NOW = Date.parse("2026-12-24T09:00:00Z");

const band = (more: Partial<BandOut>): BandOut => ({
  kind: "outage",
  since: "2026-12-24T01:55:00Z",
  until: "2026-12-24T04:20:00Z",
  job_id: null,
  job_name: null,
  by: null,
  name: null,
  when: null,
  reason: "",
  ...more,
});

it("describes each kind of band with its time range", () => {
  const words = (more: Partial<BandOut>) => describeBand(band(more), ZONE, NOW);
  expect(words({})).toBe("Tocsin was down from 02:55 to 05:20");
  expect(words({ since: "2026-12-22T21:00:00Z", until: "2026-12-23T05:00:00Z" })).toBe(
    "Tocsin was down from Tue 22:00 to Wed 06:00",
  );
  expect(words({ until: "2026-12-24T01:55:40Z" })).toBe("Tocsin was down at 02:55");
  const pause = { kind: "pause", by: "ana", job_name: "import", until: null } as const;
  expect(words(pause)).toBe("Paused by ana, since 02:55");
  expect(words({ kind: "silence", name: "disks" })).toBe("Silenced, 02:55 to 05:20: disks");
  expect(words({ kind: "silence", name: "disks", reason: "New disks" })).toBe(
    "Silenced, 02:55 to 05:20: New disks",
  );
});

it("puts a band between the executions around its beginning", () => {
  const [since, bands] = [Date.parse("2026-12-24T01:55:00Z"), [band({})]];
  expect(beganBetween(bands, since + 1, since - 1)).toEqual(bands);
  expect(beganBetween(bands, since + 1, since)).toEqual(bands);
  expect(beganBetween(bands, since, since - 1)).toBe(NO_BANDS);
});
