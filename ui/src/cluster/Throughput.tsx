import { Skeleton } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { statsQuery } from "../api/queries";
import { asDuration, stepFor } from "../charts/scale";
import { Panel } from "../components/Panel";
import { Segments } from "../components/Segments";
import { parseDuration } from "../lib/time";
import { oneOf, useUrlState } from "../lib/useUrlState";
import { ResultsChart, StartDelayChart } from "./charts";
import { Figures } from "./Figures";

const WINDOWS = ["1h", "6h", "24h", "7d"] as const;

/** How many runs the namespace's jobs make, and how punctually they start. */
export function Throughput() {
  const [params, change] = useUrlState();
  const window = oneOf(params.get("window"), WINDOWS);
  const windowMs = parseDuration(window);
  const step = stepFor(windowMs, 84);
  const { data, error, refetch } = useQuery(statsQuery(window, asDuration(step)));
  const chart = data && { minutes: data.minutes, windowMs, step };
  const isIdle = data?.minutes.length === 0;
  return (
    <>
      <Figures
        data={data}
        error={error}
        retry={() => void refetch()}
        window={window}
        windowSelector={
          <Segments
            data={WINDOWS}
            value={window}
            onChange={(value) => change({ window: value === "1h" ? null : value })}
            label="Time range"
          />
        }
      />
      {!isIdle && (
        <div className="grid cols-2">
          <Panel
            title="Runs"
            aside={
              <span className="legend">
                <span>
                  <i style={{ background: "var(--good-fill)" }} /> succeeded
                </span>
                <span>
                  <i style={{ background: "var(--bad-fill)" }} /> failed
                </span>
                <span>
                  <i style={{ boxShadow: "inset 0 0 0 1.5px var(--warn-fill)" }} /> skipped or
                  cancelled
                </span>
              </span>
            }
          >
            {chart ? <ResultsChart {...chart} /> : <Skeleton height={132} />}
          </Panel>
          <Panel
            title="Start delay"
            aside={
              <span className="legend">
                <span>
                  <i style={{ background: "var(--busy-fill)", height: 3 }} /> median
                </span>
                <span>
                  <i style={{ background: "var(--warn-fill)", height: 3 }} /> p99, the slowest 1 %
                </span>
              </span>
            }
          >
            {chart ? <StartDelayChart {...chart} /> : <Skeleton height={132} />}
          </Panel>
        </div>
      )}
    </>
  );
}
