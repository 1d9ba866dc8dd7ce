import type { JobOut } from "../api/schema";
import { kindOf, TARGETS } from "../targets";

/** A job's name. A job that was created without one is named by its id, which tells nothing. */
export function jobTitle({ id, name, target }: Pick<JobOut, "id" | "name" | "target">): string {
  if (name !== id) return name;
  return TARGETS[kindOf(target)].summary(target).split("?")[0] || name;
}
