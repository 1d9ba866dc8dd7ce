/** A schedule that the schedule builder can edit. Each maps to one cron expression. */
export type SimpleSchedule =
  | { kind: "minutes"; every: number }
  | { kind: "hourly"; minute: number }
  | { kind: "daily"; hour: number; minute: number }
  | { kind: "weekly"; days: number[]; hour: number; minute: number }
  | { kind: "monthly"; day: number; hour: number; minute: number };

export const WEEKDAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"] as const;

/** The cron expression (5 fields) of a simple schedule. */
export function toCron(simple: SimpleSchedule): string {
  switch (simple.kind) {
    case "minutes":
      return simple.every === 1 ? "* * * * *" : `*/${simple.every} * * * *`;
    case "hourly":
      return `${simple.minute} * * * *`;
    case "daily":
      return `${simple.minute} ${simple.hour} * * *`;
    case "weekly":
      return `${simple.minute} ${simple.hour} * * ${formatDays(simple.days)}`;
    case "monthly":
      return `${simple.minute} ${simple.hour} ${simple.day} * *`;
  }
}

/** Parses a cron expression; returns `null` if the schedule builder cannot represent it. */
export function fromCron(expression: string): SimpleSchedule | null {
  const fields = expression.trim().split(/\s+/);
  if (fields.length !== 5) return null;
  const [minute, hour, day, month, weekday] = fields as [string, string, string, string, string];
  if (month !== "*") return null;
  const m = parseInRange(minute, 0, 59);
  const h = parseInRange(hour, 0, 23);
  if (hour === "*" && day === "*" && weekday === "*") {
    if (minute === "*") return { kind: "minutes", every: 1 };
    const step = /^\*\/(\d+)$/.exec(minute);
    // A step such as */7 restarts each hour, so it does not mean "every 7 minutes".
    if (step && 60 % Number(step[1]) === 0) return { kind: "minutes", every: Number(step[1]) };
    return m === null ? null : { kind: "hourly", minute: m };
  }
  if (m === null || h === null) return null;
  if (day === "*" && weekday === "*") return { kind: "daily", hour: h, minute: m };
  if (day === "*") {
    const found = parseDays(weekday);
    return found && { kind: "weekly", days: found, hour: h, minute: m };
  }
  const d = parseInRange(day, 1, 31);
  return weekday === "*" && d !== null ? { kind: "monthly", day: d, hour: h, minute: m } : null;
}

function parseInRange(text: string, low: number, high: number): number | null {
  if (!/^\d{1,2}$/.test(text)) return null;
  const value = Number(text);
  return value >= low && value <= high ? value : null;
}

function formatDays(weekdays: number[]): string {
  const sorted = [...new Set(weekdays)].sort();
  if (sorted.length === 0 || sorted.length === 7) return "*";
  if (sorted.join() === "1,2,3,4,5") return "MON-FRI";
  return sorted.map((day) => (WEEKDAYS[day] as string).toUpperCase()).join(",");
}

function parseDays(text: string): number[] | null {
  const found = new Set<number>();
  for (const part of text.toUpperCase().split(",")) {
    const [from, to, extra] = part.split("-");
    const first = dayNumber(from ?? "");
    const last = to === undefined ? first : dayNumber(to);
    if (first === null || last === null || extra !== undefined || last < first) return null;
    for (let day = first; day <= last; day += 1) found.add(day % 7);
  }
  return [...found].sort();
}

function dayNumber(text: string): number | null {
  const named = WEEKDAYS.findIndex((name) => name.toUpperCase() === text);
  return named >= 0 ? named : parseInRange(text, 0, 7);
}

/** Whether an expression runs on some days of the month, such as the 25th or the last. */
export function namesDates(expression: string): boolean {
  return /^([\d,]+|L)$/.test(expression.trim().split(/\s+/).at(-3) ?? "");
}
