import type { ReliabilityDay, ReliabilityFigures } from "../api/schema";
import { countTicks, linear } from "../charts/scale";
import { useWidth } from "../charts/useWidth";
import { Panel } from "../components/Panel";
import { formatRate, shortDate } from "./format";

export interface Series {
  label: string;
  fill: string;
  value: (figures: ReliabilityFigures) => number | null;
  format: (value: number) => string;
}

const HEIGHT = 140;
const PAD = { left: 44, right: 2, top: 8, bottom: 22 };
const FLOORS = [0.999, 0.99, 0.98, 0.95, 0.9, 0.8, 0.5, 0];

/** One value per UTC day: stacked bars from zero, or with `rates`, lines up to 100%. */
export function DayChart({
  title,
  days,
  series,
  rates = false,
}: {
  title: string;
  days: readonly ReliabilityDay[];
  series: readonly Series[];
  rates?: boolean;
}) {
  const [ref, width] = useWidth<HTMLDivElement>();
  const values = days.map(({ figures }) => series.map((line) => figures && line.value(figures)));
  const known = values.flat().filter((value) => value !== null);
  const floor = FLOORS.find((candidate) => known.every((value) => value >= candidate)) ?? 0;
  const highest = Math.max(1, ...values.map((day) => sum(day)));
  const ticks = rates ? [floor, (floor + 1) / 2, 1] : countTicks(highest);
  const y = linear([ticks[0] ?? 0, ticks.at(-1) ?? 1], [HEIGHT - PAD.bottom, PAD.top]);
  const step = Math.max(10, width - PAD.left - PAD.right) / days.length;
  const x = (index: number) => PAD.left + index * step;
  const gap = step > 5 ? Math.min(6, step / 5) : 0;
  const labelEvery = Math.ceil(64 / step);
  const isEmpty = (index: number) => values[index]?.every((value) => value === null);
  const describe = (day: ReliabilityDay, index: number) => {
    const parts = series.flatMap((line, seriesIndex) => {
      const value = values[index]?.[seriesIndex] ?? null;
      return value === null ? [] : [`${line.label}: ${line.format(value)}`];
    });
    return [shortDate(day.date), ...(parts.length ? parts : ["No data"])].join("\n");
  };
  const legend = (
    <div className="legend">
      {series.map((line) => (
        <span key={line.label}>
          <i style={{ background: line.fill }} /> {line.label}
        </span>
      ))}
      {days.some((_, index) => isEmpty(index)) && (
        <span>
          <i className="no-data" /> No data
        </span>
      )}
    </div>
  );
  return (
    <Panel title={title} aside={legend}>
      <div ref={ref}>
        <svg className="chart" height={HEIGHT} role="img" aria-label={`${title} per day`}>
          {days.map((day, index) => (
            <rect
              key={day.date}
              className={isEmpty(index) ? "day-column no-data" : "day-column"}
              x={x(index) + gap / 2}
              width={step - gap}
              y={PAD.top}
              height={HEIGHT - PAD.top - PAD.bottom}
              data-tip={describe(day, index)}
            />
          ))}
          <g pointerEvents="none">
            {ticks.map((tick) => (
              <g key={tick}>
                <line className="axis" x1={PAD.left} x2={width} y1={y(tick)} y2={y(tick)} />
                <text x={PAD.left - 6} y={y(tick) + 3.5} textAnchor="end">
                  {rates ? formatRate(tick) : tick.toLocaleString("en", { notation: "compact" })}
                </text>
              </g>
            ))}
            {days.map((day, index) =>
              index % labelEvery === 0 && x(index + 0.5) < width - 16 ? (
                <text key={day.date} x={x(index + 0.5)} y={HEIGHT - 4} textAnchor="middle">
                  {shortDate(day.date)}
                </text>
              ) : null,
            )}
            {series.map((line, seriesIndex) => {
              const marks = values.map((day, index) => {
                const value = day[seriesIndex] ?? null;
                if (value === null) return "";
                if (rates) {
                  const joined = (values[index - 1]?.[seriesIndex] ?? null) !== null;
                  return `${joined ? "L" : "M"}${x(index + 0.5)} ${y(value)}h0.01`;
                }
                const below = sum(day.slice(0, seriesIndex));
                // At least two pixels, so that one failure among thousands is visible.
                const height = value && Math.max(2, y(below) - y(below + value));
                return `M${x(index) + gap / 2} ${y(below)}v${-height}h${step - gap}v${height}z`;
              });
              const style = rates ? { stroke: line.fill } : { fill: line.fill };
              return (
                <path
                  key={line.label}
                  className={rates ? "rate-line" : undefined}
                  d={marks.join("")}
                  style={style}
                />
              );
            })}
          </g>
        </svg>
      </div>
    </Panel>
  );
}

function sum(values: readonly (number | null)[]): number {
  return values.reduce<number>((total, value) => total + (value ?? 0), 0);
}
