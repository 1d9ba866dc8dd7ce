import { api, unwrap } from "../api/client";
import type { HistoryFilter } from "../api/queries";
import type { RetriesOut } from "../api/schema";
import { serverTime } from "../lib/clock";
import { errorKindLabel } from "../lib/labels";
import { useZone } from "../lib/prefs";
import { bulkRetryRequest } from "../lib/retries";
import { count } from "../lib/text";
import { compactTime } from "../lib/time";
import { BulkRetry, type RetryChoice } from "./BulkRetry";

/** Retries the failed executions that match the filters of the list. */
export function RetryFailed({ filter }: { filter: HistoryFilter }) {
  const zone = useZone();
  const plan = () => {
    const now = serverTime.now();
    const selection = bulkRetryRequest(filter, now);
    const formatTime = (instant: string) => compactTime(Date.parse(instant), zone, now);
    const period = `since ${formatTime(selection.since ?? "")}${selection.until ? ` and before ${formatTime(selection.until)}` : ""}`;
    const cause = selection.error_kind ? ` (${errorKindLabel(selection.error_kind)})` : "";
    const all: RetryChoice = {
      label: "Retry every failure",
      send: (options) =>
        unwrap(api.POST("/api/v1/executions:retry", { body: { ...selection, ...options } })),
    };
    return {
      choices: [all],
      describe: ({ found, jobs }: RetriesOut) =>
        `${count(found, "execution")} of ${count(jobs, "job")} failed ${period}${cause}`,
      empty: `No failures to retry ${period}${cause}.`,
    };
  };
  return <BulkRetry label="Retry failed…" plan={plan} />;
}
