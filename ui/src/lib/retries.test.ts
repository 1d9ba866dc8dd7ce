import { expect, it } from "vitest";
import { bulkRetryRequest } from "./retries";

const NOW = Date.parse("2026-12-24T09:00:00Z");

it("uses the list's filter, and defaults to the last 24 hours", () => {
  expect(bulkRetryRequest({ state: ["failed"] }, NOW)).toEqual({
    since: "2026-12-23T09:00:00.000Z",
  });
  expect(
    bulkRetryRequest(
      { job: "import", tag: ["a"], error_kind: "timeout", since: "x", until: "y" },
      NOW,
    ),
  ).toEqual({ job: "import", tags: ["a"], error_kind: "timeout", since: "x", until: "y" });
});
