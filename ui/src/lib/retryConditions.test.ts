import { expect, it } from "vitest";
import { describeConditions } from "./retryConditions";

it.each([
  [
    "connection dns 408 425 429 500-503 505-523 525-599",
    "connection failed, host not found, status 408, 425, 429, 5xx except 504 and 524",
  ],
  ["timeout 5xx", "timed out, status 5xx"],
  ["429 500 502-504", "status 429, 500, 502-504"],
  ["400-503 505-599", "status 400-503, 505-599"],
  ["dns", "host not found"],
  ["exit_status command_timeout", "command failed, command timed out"],
])("describes %s", (on, words) => {
  expect(describeConditions(on.split(" "))).toBe(words);
});
