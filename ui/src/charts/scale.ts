/** Maps data values to pixel positions, and back with `invert`. */
export interface Scale {
  (value: number): number;
  invert(position: number): number;
}

export function linear(
  [from, to]: readonly [number, number],
  [start, end]: readonly [number, number],
): Scale {
  const length = to - from || 1;
  const scale = (value: number) => start + ((value - from) / length) * (end - start);
  scale.invert = (position: number) => from + ((position - start) / (end - start || 1)) * length;
  return scale;
}

/** A base-10 logarithmic scale. Values must be positive. */
export function logarithmic(
  [from, to]: readonly [number, number],
  range: readonly [number, number],
): Scale {
  const exponents = linear([Math.log10(from), Math.log10(to)], range);
  const scale = (value: number) => exponents(Math.log10(value));
  scale.invert = (position: number) => 10 ** exponents.invert(position);
  return scale;
}

/** Round tick values from 0 to at least `max`, in at most `tickCount` steps. */
export function niceTicks(max: number, tickCount = 3): number[] {
  if (!(max > 0)) return [0, 1];
  const raw = max / tickCount;
  const power = 10 ** Math.floor(Math.log10(raw));
  const step = [1, 2, 2.5, 5, 10]
    .map((factor) => factor * power)
    .find((candidate) => candidate >= raw) as number;
  const ticks = [];
  for (let tick = 0; tick < max + step * 0.999; tick += step)
    ticks.push(Number(tick.toPrecision(8)));
  return ticks;
}

/** Like `niceTicks`, but only integers. */
export function countTicks(max: number): number[] {
  const ticks = niceTicks(max).filter(Number.isInteger);
  return (ticks.at(-1) ?? 0) >= max ? ticks : countTicks(Math.floor(max) + 1);
}

/** Like `niceTicks` for milliseconds. Long durations get round minutes or hours. */
export function durationTicks(max: number, tickCount: number): number[] {
  const unit = [3_600_000, 60_000].find((candidate) => max > candidate) ?? 1;
  return niceTicks(max / unit, tickCount).map((tick) => tick * unit);
}

/** The smallest step, in milliseconds, that divides the window into at most `most` bars. */
export function stepFor(windowMs: number, most: number): number {
  const minutes = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1_440];
  const found = minutes.find((candidate) => windowMs / (candidate * 60_000) <= most);
  return (found ?? 1_440) * 60_000;
}

/** Formats milliseconds as an API duration, such as `5m`. */
export function asDuration(ms: number): string {
  return ms % 60_000 === 0 ? `${ms / 60_000}m` : `${ms / 1_000}s`;
}

/** The points that have no neighbour. A line would not show them, so they are drawn as dots. */
export function isolatedPoints(
  points: readonly { at: number; values: readonly (number | null)[] }[],
  index: number,
): { at: number; value: number }[] {
  const known = (position: number) => points[position]?.values[index] ?? null;
  return points.flatMap(({ at }, position) => {
    const value = known(position);
    const hasNeighbour = known(position - 1) !== null || known(position + 1) !== null;
    return value === null || hasNeighbour ? [] : [{ at, value }];
  });
}

/** Describes a chart of counts for screen readers: the totals and the time of the peak. */
export function describeCounts(
  bars: readonly { at: number; values: readonly number[] }[],
  labels: readonly string[],
  formatTime: (at: number) => string,
): string {
  const sums = labels.map((label, index) => {
    const sum = bars.reduce((before, bar) => before + (bar.values[index] ?? 0), 0);
    return `${sum.toLocaleString("en")} ${label}`;
  });
  const totals = bars.map((bar) => bar.values.reduce((sum, value) => sum + value, 0));
  const most = Math.max(0, ...totals);
  const peak = bars[totals.indexOf(most)];
  return most > 0 && peak ? `${sums.join(", ")}; peak at ${formatTime(peak.at)}` : sums.join(", ");
}

/** Describes a line chart for screen readers: each series' minimum, maximum and latest value. */
export function describeValues(
  points: readonly { values: readonly (number | null)[] }[],
  labels: readonly string[],
  formatValue: (value: number) => string,
): string {
  return labels
    .map((label, index) => {
      const known = points
        .map((point) => point.values[index])
        .filter((value) => value !== null && value !== undefined);
      const newest = known.at(-1);
      if (newest === undefined) return `${label} is unknown`;
      const [least, most] = [Math.min(...known), Math.max(...known)];
      return `${label} from ${formatValue(least)} to ${formatValue(most)}, latest ${formatValue(newest)}`;
    })
    .join("; ");
}
