import type { SubjectOut } from "../api/schema";
import { compactTime, formatDuration } from "./time";

/** Words of the server, between times that are still data. */
export type Phrase = SubjectOut["phrase"];

/** A phrase as text, such as `Failing since Thu 01:30, 2 in a row`. */
export function formatPhrase(phrase: Phrase | undefined, zone: string, now: number): string {
  const parts = phrase?.map((part) => {
    if (typeof part === "string") return part;
    if ("at" in part) return compactTime(Date.parse(part.at), zone, now);
    return formatDuration(part.duration_ms);
  });
  return parts?.join("") ?? "";
}
