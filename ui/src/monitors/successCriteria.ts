/** The keyword lists, in the order in which they apply: field, label, description. */
export const KEYWORDS = [
  ["failure_keywords", "Failure keywords", "Output that contains one is a failure."],
  ["success_keywords", "Success keywords", "Successful output must contain one."],
  ["start_keywords", "Start keywords", "A ping that contains one starts a run."],
] as const;

export const UNMATCHED = {
  succeed: "Treat as success",
  fail: "Treat as failure",
  ignore: "Ignore",
} as const;

/** The fields that decide what counts as a success. */
export const SUCCESS_CRITERIA = [
  "success_codes",
  "shortest_run",
  "unmatched",
  ...KEYWORDS.map(([field]) => field),
] as const;
