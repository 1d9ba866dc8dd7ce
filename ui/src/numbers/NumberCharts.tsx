import { useQuery } from "@tanstack/react-query";
import type { NumberOut, NumberPointOut } from "../api/schema";
import { LineChart, type Point } from "../charts/LineChart";
import { describeValues, niceTicks, type Scale } from "../charts/scale";
import { Panel } from "../components/Panel";
import { useZone } from "../lib/prefs";
import { exactTime, formatMillis } from "../lib/time";
import { type NumberSubject, numbersQuery, POLL_INTERVAL_MS } from "./queries";

const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const MARKS = { ok: "var(--busy-fill)", unusual: "var(--warn-fill)", failed: "var(--bad-fill)" };

/** A chart for each number that `expect` or `usual` names. Without values, it renders nothing. */
export function NumberCharts({
  kind,
  of,
}: {
  kind: NumberSubject["kind"];
  of: { id: string; expect?: string[]; usual?: string[] };
}) {
  const enabled = Boolean(of.expect?.length || of.usual?.length);
  const { data } = useQuery({
    ...numbersQuery({ kind, id: of.id }),
    enabled,
    refetchInterval: POLL_INTERVAL_MS,
  });
  const numbers = enabled ? data?.items.filter((number) => number.points.length > 0) : [];
  if (!numbers?.length) return null;
  return (
    <div className="grid" style={{ gridTemplateColumns: COLUMNS }}>
      {numbers.map((number) => (
        <NumberChart key={number.name} number={number} />
      ))}
    </div>
  );
}

const COLUMNS = "repeat(auto-fit, minmax(min(100%, 360px), 1fr))";

type RunPoint = Point & { run: NumberPointOut };

function NumberChart({ number }: { number: NumberOut }) {
  const zone = useZone();
  // The API gives a duration in seconds, and the chart takes milliseconds.
  const unit = number.name === "duration" ? 1_000 : 1;
  const scaled = (value: number | null) => (value === null ? null : value * unit);
  const format = (value: number) =>
    unit > 1 ? formatMillis(value) : value.toLocaleString("en", { maximumFractionDigits: 6 });
  const points: RunPoint[] = number.points.map((run) => ({
    at: Date.parse(run.at),
    values: [run.value, run.low, run.high, number.minimum, number.maximum].map(scaled),
    run,
  }));
  const bounds = (
    [
      ["lower bound", scaled(number.minimum)],
      ["upper bound", scaled(number.maximum)],
    ] as const
  ).flatMap(([words, limit]) => (limit === null ? [] : [{ words, limit }]));
  const legend = [
    ...(number.points.some((run) => run.low !== null) ? ["Shaded: the normal range"] : []),
    ...bounds.map(({ words, limit }) => `Dashed: ${words} ${format(limit)}`),
  ];
  const until = points.at(-1)?.at ?? 0;
  const since = Math.min(points[0]?.at ?? 0, until - 600_000);
  const isFailed = number.points.at(-1)?.status === "failed";
  const tone = isFailed ? "tone-bad" : number.warning ? "tone-warn" : undefined;
  return (
    <Panel title={number.name} aside={<span className={tone}>{number.summary}</span>}>
      <LineChart
        points={points}
        since={since}
        until={until}
        label={`Recent runs: ${describeValues(points, [number.name], format)}`}
        series={[{ label: number.name, stroke: MARKS.ok }]}
        axis={unit > 1 ? undefined : { ticks: ticksOf(points), format: COMPACT.format }}
        backdrop={(x, y) => (
          <>
            <NormalRange points={points} x={x} y={y} />
            {bounds.map(({ words, limit }) => (
              <path
                key={words}
                d={`M${x(since)} ${y(limit)}H${x(until)}`}
                stroke={MARKS.failed}
                strokeDasharray="4 3"
              />
            ))}
            {points.map(({ at, values, run }, index) =>
              run.status === "ok" ? null : (
                <circle
                  key={index}
                  cx={x(at)}
                  cy={y(values[0] ?? 0)}
                  r={4}
                  fill={MARKS[run.status]}
                />
              ),
            )}
          </>
        )}
        tip={({ at, values: [value, low, high] }) => (
          <>
            {typeof value === "number" ? format(value) : "Missing or ambiguous"}
            {typeof low === "number" && `, usually ${format(low)} to ${format(high ?? low)}`}
            <br />
            {exactTime(at, zone)}
          </>
        )}
      />
      {legend.length > 0 && <div className="dim">{legend.join(". ")}.</div>}
    </Panel>
  );
}

/** Each run's normal range, as a band that reaches halfway to the neighbouring runs. */
function NormalRange({
  points,
  x,
  y,
}: {
  points: readonly Point[];
  x: Scale;
  y: (value: number) => number;
}) {
  const path = points.map(({ at, values: [, low, high] }, index) => {
    if (typeof low !== "number" || typeof high !== "number") return "";
    const [left, right] = [-1, 1].map((side) => x((at + (points[index + side]?.at ?? at)) / 2));
    return `M${left} ${y(high) - 2}H${right}V${y(low) + 2}H${left}Z`;
  });
  return <path d={path.join("")} fill="var(--good-fill)" opacity={0.25} />;
}

/** Round ticks that include zero and all values, which may be negative. */
function ticksOf(points: readonly Point[]): number[] {
  const values = points.flatMap((point) => point.values.map((value) => value ?? 0));
  const [lowest, highest] = [Math.min(0, ...values), Math.max(0, ...values)];
  if (lowest === 0) return niceTicks(highest, 2);
  const end = niceTicks(Math.max(-lowest, highest), 1).at(-1) ?? 1;
  return highest > 0 ? [-end, 0, end] : [-end, 0];
}
