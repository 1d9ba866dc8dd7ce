import { expect, it } from "vitest";
import { withoutOwnZone } from "./schedule";

it.each([
  ["At 02:00, Europe/Berlin", "Europe/Berlin", "Europe/Berlin", "At 02:00"],
  ["At 02:00, UTC, until 1 May", "UTC", "UTC", "At 02:00, until 1 May"],
  ["Once, on 1 May (Asia/Kolkata)", "Asia/Kolkata", "Asia/Calcutta", "Once, on 1 May"],
  ["At 02:00, Europe/Paris", "Europe/Paris", "Europe/Berlin", "At 02:00, Europe/Paris"],
  ["At 02:00, New/Zone", "New/Zone", "UTC", "At 02:00, New/Zone"],
  ["No schedule", undefined, "UTC", "No schedule"],
])("shows %s in %s to a viewer in %s as %s", (description, zone, own, shown) => {
  expect(withoutOwnZone(description, zone, own)).toBe(shown);
});
