import { Button, Menu } from "@mantine/core";
import { IconDownload } from "@tabler/icons-react";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import type { ReliabilityOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { LinkButton } from "../components/LinkButton";
import { Figure, Panel, SkeletonLines } from "../components/Panel";
import { Segments } from "../components/Segments";
import { serverTime } from "../lib/clock";
import { download } from "../lib/download";
import { lookupPath } from "../lib/paths";
import { count } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { oneOf, useUrlState } from "../lib/useUrlState";
import { Charts } from "../reliability/Charts";
import { Filters } from "../reliability/Filters";
import {
  formatChange,
  formatMetric,
  formatPeriod,
  METRICS,
  type Metric,
  RATES,
} from "../reliability/format";
import { HistoryLegend } from "../reliability/HistoryStrip";
import { fetchCsv, reliabilityQuery } from "../reliability/queries";
import { RowTable } from "../reliability/RowTable";
import "../reliability/reliability.css";

const GROUPS = { job: "Jobs", monitor: "Monitors", tag: "Tags", namespace: "Namespaces" } as const;
type Group = keyof typeof GROUPS;

const TOTALS: Metric[] = [...RATES, "incidents", "time_to_acknowledge_ms", "time_to_recover_ms"];
const FIRST_ROWS = 25;
const MAX_ROWS = 1_600;

/** The reliability summary of a month or a range of days. */
export default function Reliability() {
  useTitle("Reliability");
  const [params, change] = useUrlState();
  const [limit, setLimit] = useState(FIRST_ROWS);
  const [job, monitor, all] = [params.get("job"), params.get("monitor"), params.has("all")];
  const groups: [Group, ...Group[]] = all
    ? ["namespace", "job", "monitor", "tag"]
    : ["job", "monitor", "tag"];
  const asked = job ? "job" : monitor ? "monitor" : oneOf(params.get("by"), groups);
  const filter = {
    month: params.get("month"),
    from: params.get("from"),
    to: params.get("to"),
    tag: params.getAll("tag"),
    job,
    monitor,
    all_namespaces: all,
  };
  const first = useQuery(reliabilityQuery({ ...filter, by: asked, limit }));
  const hasOnlyMonitors =
    asked === "job" && !job && first.data?.current && first.data.row_count === 0;
  const by = hasOnlyMonitors && !params.has("by") ? "monitor" : asked;
  const query = useQuery(reliabilityQuery({ ...filter, by, limit }));
  const report = query.error ? undefined : query.data;
  const csv = useMutation({
    mutationFn: async (rows: Group | "day") => {
      const name = `reliability-${report?.period.from}-to-${report?.period.to}-by-${rows}.csv`;
      download(name, await fetchCsv({ ...filter, by: rows }));
    },
  });
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Reliability</h1>
          <div className="dim">
            {report
              ? `${formatPeriod(report.period)} (UTC), compared with ${formatPeriod(report.previous_period)}`
              : "Success rate, uptime and incidents."}
          </div>
        </div>
        <div className="actions">
          <LinkButton to="/digests" variant="default">
            Digests
          </LinkButton>
          <Menu position="bottom-end">
            <Menu.Target>
              <Button
                variant="default"
                disabled={!report}
                loading={csv.isPending}
                leftSection={<IconDownload size={15} aria-hidden="true" />}
              >
                Export CSV
              </Button>
            </Menu.Target>
            <Menu.Dropdown>
              {[...(job || monitor ? [by] : groups), "day" as const].map((rows) => (
                <Menu.Item key={rows} onClick={() => csv.mutate(rows)}>
                  By {rows}
                </Menu.Item>
              ))}
            </Menu.Dropdown>
          </Menu>
        </div>
      </div>
      <Filters />
      <div className={query.isPlaceholderData ? "grid reliability-stale" : "grid"}>
        {csv.error && <ErrorNote error={csv.error} />}
        {query.error && <ErrorNote error={query.error} retry={() => void query.refetch()} />}
        {query.isPending && (
          <section className="panel">
            <SkeletonLines count={8} />
          </section>
        )}
        {report && <Summary report={report} />}
        {report && <Charts report={report} oneJob={job !== null} />}
        {report?.current && !job && !monitor && <Rankings report={report} />}
        {report?.current && (
          <section className="panel reliability-rows" aria-label="Breakdown">
            <div className="panel-head" style={{ alignItems: "center" }}>
              <h2>Breakdown</h2>
              <div className="aside">
                {job || monitor ? (
                  <Link className="link" to={lookupPath(by, job || monitor || "")}>
                    View {by}
                  </Link>
                ) : (
                  <Segments
                    label="Group by"
                    data={groups.map((value) => ({ value, label: GROUPS[value] }))}
                    value={by}
                    onChange={(value) => change({ by: value })}
                  />
                )}
              </div>
            </div>
            <Breakdown report={report} more={limit < MAX_ROWS ? () => setLimit(limit * 4) : null} />
          </section>
        )}
      </div>
    </>
  );
}

function Summary({ report }: { report: ReliabilityOut }) {
  const { current, previous, days } = report;
  const past = days.filter((day) => Date.parse(day.date) <= serverTime.now());
  const empty = past.filter((day) => day.figures === null).length;
  return (
    <>
      {!report.complete && (
        <div className="note warn" role="status">
          Earlier history is still being counted, so these figures are incomplete.
        </div>
      )}
      <Panel
        title="Summary"
        flush
        aside={current && empty > 0 ? `No data on ${empty} of ${count(past.length, "day")}` : null}
      >
        {current ? (
          <div className="figures">
            {TOTALS.map((metric) => {
              const moved = formatChange(metric, current[metric], previous?.[metric]);
              const before = previous?.[metric] ?? null;
              return (
                <Figure
                  key={metric}
                  label={METRICS[metric]}
                  value={formatMetric(metric, current[metric])}
                  note={
                    moved ? (
                      <>
                        <span className={`tone-${moved.tone}`}>{moved.text}</span> from{" "}
                        {formatMetric(metric, before)}
                      </>
                    ) : current[metric] === null ? (
                      "No data"
                    ) : before === null ? (
                      "No earlier data"
                    ) : (
                      "No change"
                    )
                  }
                />
              );
            })}
          </div>
        ) : (
          <div className="blank">No data for these days.</div>
        )}
      </Panel>
    </>
  );
}

function Rankings({ report: { worst, slower, previous } }: { report: ReliabilityOut }) {
  return (
    <div className="grid reliability-pairs" style={{ alignItems: "start" }}>
      <Panel title="Worst offenders" flush>
        {worst.length ? (
          <RowTable label="Worst offenders" rows={worst} metrics={[...RATES, "incidents"]} />
        ) : (
          <div className="blank">No failures, late runs, downtime or incidents.</div>
        )}
      </Panel>
      <Panel title="Getting slower" flush>
        {slower.length ? (
          <RowTable label="Getting slower" rows={slower} metrics={["mean_duration_ms"]} />
        ) : (
          <div className="blank">
            {previous
              ? "No job is noticeably slower than in the days before."
              : "The days before have no data to compare with."}
          </div>
        )}
      </Panel>
    </div>
  );
}

function Breakdown({ report, more }: { report: ReliabilityOut; more: (() => void) | null }) {
  const { rows, row_count: total } = report;
  if (rows.length === 0) return <div className="blank">No data for these days.</div>;
  const strips = rows.some((row) => row.history);
  const metrics: Metric[] = rows.some((row) => row.kind === "job")
    ? [...TOTALS, "mean_duration_ms"]
    : TOTALS;
  return (
    <>
      <RowTable
        label="Breakdown"
        rows={rows}
        metrics={metrics}
        historyFrom={strips ? report.period.from : undefined}
      />
      {(strips || rows.length < total) && (
        <div className="reliability-foot">
          {strips && <HistoryLegend />}
          {rows.length < total && (
            <span className="dim">
              Showing the {rows.length.toLocaleString("en")} least reliable of{" "}
              {total.toLocaleString("en")}. Export CSV for the full list.
            </span>
          )}
          {rows.length < total && more && (
            <Button variant="default" size="compact-sm" onClick={more}>
              Show more
            </Button>
          )}
        </div>
      )}
    </>
  );
}
