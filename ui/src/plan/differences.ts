import { stringify } from "lossless-json";
import { isObject, same } from "../lib/definition";

const CREDENTIAL = /(authorization|cookie|key(?!word)|password|secret|token)[^.]*$/i;
const IN_QUERY = /((?:key|password|secret|token)=)[^&\s"]+/gi;

/** Each field that differs, as `schedule.cron: "0 2 * * *" → "0 3 * * *"`; credentials are hidden. */
export function differences(before: unknown, after: unknown, field = ""): string[] {
  if (same(before, after)) return [];
  const [old, fresh] = [before ?? {}, after ?? {}];
  if (!isObject(old) || !isObject(fresh)) {
    return [`${field}: ${shown(field, before)} → ${shown(field, after)}`];
  }
  return Object.keys({ ...old, ...fresh }).flatMap((name) =>
    differences(old[name], fresh[name], field ? `${field}.${name}` : name),
  );
}

/** The value of a field such as `schedule.cron`. */
export function valueAt(definition: unknown, field: string): unknown {
  return field
    .split(".")
    .reduce((part, name) => (isObject(part) ? part[name] : undefined), definition);
}

function shown(field: string, value: unknown): string {
  if (value === undefined) return "(default)";
  if (CREDENTIAL.test(field)) return "***";
  const text = (stringify(value) ?? "").replace(IN_QUERY, "$1***");
  return text.length > 200 ? `${text.slice(0, 199)}…` : text;
}
