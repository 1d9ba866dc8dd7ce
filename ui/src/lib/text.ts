import { forBrowser } from "./browserAdvice";

/** `1 job`, `1,204 jobs`. */
export function count(n: number, singular: string, plural = `${singular}s`): string {
  return `${n.toLocaleString("en")} ${n === 1 ? singular : plural}`;
}

/** Names a selection: the name of a single item, or the number of items. */
export function describeSelection(items: readonly { name: string }[], noun: string): string {
  return items.length === 1 && items[0] ? items[0].name : count(items.length, noun);
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** A warning of the server, as a sentence without its shell commands. */
export function formatWarning(text: string): string {
  return capitalize(forBrowser(text));
}

/** Formats a ratio, such as `99.2%`. Only exactly 0 and 1 are shown as `0%` and `100%`. */
export function percent(ratio: number | null | undefined): string {
  if (ratio === null || ratio === undefined) return "–";
  if (ratio === 1 || ratio === 0) return `${ratio * 100}%`;
  const shown = Math.min(99.9, Math.max(0.1, ratio * 100));
  return `${shown.toFixed(1)}%`;
}

/** Formats a rate per minute, with one decimal only below 10. */
export function rate(perMinute: number): string {
  if (perMinute >= 100) return Math.round(perMinute).toLocaleString("en");
  if (perMinute >= 10) return perMinute.toFixed(0);
  return perMinute.toFixed(1).replace(/\.0$/, "");
}

/** Names up to this length fit on one line everywhere. */
const SHORT_NAME = 16;

/** Splits a long name in two, after a separator if there is one near its middle. */
export function splitName(name: string): [string, string] {
  const characters = [...name];
  if (characters.length <= SHORT_NAME) return [name, ""];
  const middle = Math.ceil(characters.length / 2);
  const maxOffset = Math.min(8, Math.floor(middle / 3));
  const nearby = Array.from({ length: maxOffset + 1 }, (_, offset) => [
    middle + offset,
    middle - offset,
  ]).flat();
  const at = nearby.find((index) => /[-_. ]/.test(characters[index - 1] ?? "")) ?? middle;
  return [characters.slice(0, at).join(""), characters.slice(at).join("")];
}
