import { expect, it } from "vitest";
import type { DeliveryOut, SubjectOut } from "../api/schema";
import { causesOf } from "./causes";
import { failingDeliveries, firstToEachChannel } from "./notified";

const at = (hour: number) => `2027-01-02T0${hour}:00:00Z`;

function job(id: string, more: Partial<SubjectOut>): SubjectOut {
  const times = { since: at(1), last_at: at(1), recovered_at: null };
  return { id, kind: "job", trouble: "failed", caused_by: [], ...times, ...more } as SubjectOut;
}

const waiting = (id: string, parent: string) =>
  job(id, { trouble: "late", waits_for_parent: true, caused_by: [parent] });

const causes = (...subjects: SubjectOut[]) =>
  causesOf({ subjects }).map(({ example }) => example.id);

it("takes a waiting job for a cause only if its parent is not down", () => {
  const chain = [waiting("load", "extract"), waiting("mail", "load")];
  expect(causes(job("extract", {}), ...chain)).toEqual(["extract"]);
  expect(causes(job("extract", { recovered_at: at(2) }), ...chain)).toEqual(["load"]);
  expect(causes(...chain)).toEqual(["load"]);
});

it("keeps the failure of a job that had been waiting as a cause", () => {
  const failed = job("load", { error: "HTTP 500", caused_by: ["extract"] });
  expect(causes(job("extract", {}), failed)).toEqual(["extract", "load"]);
});

it("finds when a channel first heard of a problem, and whether it fails now", () => {
  const sent = (hour: number, error: string | null = null) =>
    ({ channel: "ops", at: at(hour), error }) as DeliveryOut;
  const items = [sent(7, "refused"), sent(5), sent(3), sent(2), sent(1, "refused")];
  expect(firstToEachChannel(items)).toEqual([sent(2)]);
  expect(firstToEachChannel(items, at(3))).toEqual([sent(3)]);
  expect(firstToEachChannel(items, at(6))).toEqual([sent(5)]);
  expect(failingDeliveries(items)).toEqual([sent(7, "refused")]);
  expect(failingDeliveries(items.slice(1))).toEqual([]);
});
