import { DAY, HOUR, MINUTE, parseDuration, SECOND } from "./time";

type Schedule = Record<"kind" | "every" | "cron" | "oncalendar", string>;

/** What the retry fields mean while they are empty. */
export interface UsualRetries {
  max_attempts: string;
  initial: string;
}

export const SERVER_RETRIES: UsualRetries = { max_attempts: "3", initial: "1s" };

/**
 * Retries that outlast a deploy: five minutes, or less than the time between two runs. The command
 * line has the same rule, and both are tested against `presets.test.json`.
 */
export function deployRetries(schedule: Schedule): UsualRetries {
  const available = 0.85 * shortestGap(schedule);
  // Each delay is twice the one before, and the first is rounded down to a tenth of a second.
  const firstDelay = (attempts: number) =>
    Math.floor(available / (2 ** (attempts - 1) - 1) / 100) * 100;
  const attempts = [6, 5, 4, 3].find((count) => firstDelay(count) >= 500) ?? 2;
  const initial = Math.min(firstDelay(attempts), 10 * SECOND);
  return { max_attempts: String(attempts), initial: `${initial / SECOND}s` };
}

/** The shortest time between two runs, ignoring days; a day if it is unknown. */
function shortestGap({ kind, every, cron, oncalendar }: Schedule): number {
  if (kind === "every") return parseDuration(every) || DAY;
  if (kind === "cron" || kind === "simple") {
    const fields = cron.trim().split(/\s+/);
    const [second, minute, hour] = fields.length > 5 ? fields : ["0", ...fields];
    return gapOfTimes(hour, minute, second);
  }
  if (kind !== "oncalendar") return DAY;
  const words = oncalendar.replace(/minutely/i, "*:*").split(/\s+/);
  const time = words.find((word) => word.includes(":"));
  const [hour, minute, second = "0"] = time?.split(":") ?? [];
  return gapOfTimes(hour, minute, second);
}

function gapOfTimes(hour = "", minute = "", second = ""): number {
  const seconds = expand(second, 60);
  const minutes = expand(minute, 60);
  const times = expand(hour, 24).flatMap((h) =>
    minutes.flatMap((m) => seconds.map((s) => h * HOUR + m * MINUTE + s * SECOND)),
  );
  let previous = (times.at(-1) ?? 0) - DAY;
  let shortest = DAY;
  for (const time of times) {
    shortest = Math.min(shortest, time - previous);
    previous = time;
  }
  return shortest;
}

/** The values of a field such as `5,20-40/10`, in cron's or systemd's notation. */
function expand(field: string, count: number): number[] {
  const ranges = field.split(",").map((part) => {
    const [, from, to, step] = /^(?:\*|(\d+)(?:(?:-|\.\.)(\d+))?)(?:\/(\d+))?$/.exec(part) ?? [];
    const first = part.startsWith("*") ? 0 : Number(from);
    const last = to ? Number(to) : step || !from ? count : first;
    return { first, last, step: Number(step ?? 1) };
  });
  return Array.from({ length: count }, (_, value) => value).filter((value) =>
    ranges.some(
      ({ first, last, step }) => value >= first && value <= last && (value - first) % step === 0,
    ),
  );
}
