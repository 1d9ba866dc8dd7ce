import { ApiError } from "../api/problem";
import { type Definition, isObject, jsonEqual, ownValue } from "../lib/definition";
import { type Identified, load, type Resource, refOf, type Stored, update } from "./resource";

export type Side = "mine" | "theirs";

/** A field that two people changed to different values. */
export interface Conflict {
  field: string;
  mine: unknown;
  theirs: unknown;
}

/**
 * Merge two edits of `base`. Conflicting fields get the value of `prefer`.
 *
 * Lists and the top-level fields in `whole` are single values. So is an object from which one side
 * removed a member that the other changed: the two then disagree about its kind.
 */
export function merge(
  base: Definition,
  sides: Record<Side, Definition>,
  { prefer = "mine", whole = [] }: { prefer?: Side; whole?: readonly string[] } = {},
): { merged: Definition; conflicts: Conflict[] } {
  const conflicts: Conflict[] = [];

  function mergeObjects(path: string, old: Definition, mine: Definition, theirs: Definition) {
    const names = [...new Set([...Object.keys(theirs), ...Object.keys(mine)])];
    const entries = names.map((name) => [
      name,
      mergeValue(path + name, ownValue(old, name), ownValue(mine, name), ownValue(theirs, name)),
    ]);
    return Object.fromEntries(entries.filter(([, found]) => found !== undefined));
  }

  function mergeValue(field: string, old: unknown, mine: unknown, theirs: unknown): unknown {
    if (jsonEqual(old, mine) || jsonEqual(mine, theirs)) return theirs;
    if (jsonEqual(old, theirs)) return mine;
    if (isObject(old) && isObject(mine) && isObject(theirs) && !whole.includes(field)) {
      if (!removesEdited(old, mine, theirs) && !removesEdited(old, theirs, mine)) {
        return mergeObjects(`${field}.`, old, mine, theirs);
      }
    }
    conflicts.push({ field, mine, theirs });
    return prefer === "mine" ? mine : theirs;
  }

  return { merged: mergeObjects("", base, sides.mine, sides.theirs), conflicts };
}

function removesEdited(old: Definition, edited: Definition, other: Definition): boolean {
  return Object.keys(old).some(
    (name) =>
      ownValue(edited, name) === undefined &&
      ownValue(other, name) !== undefined &&
      !jsonEqual(old[name], other[name]),
  );
}

/** Saving stopped because the user has to choose between two values. */
export class EditConflict extends Error {
  readonly conflicts: Conflict[];
  /** The version that the other values belong to. */
  readonly version: number | undefined;

  constructor(conflicts: Conflict[], version: number | undefined) {
    super("Someone else changed the same fields.");
    this.conflicts = conflicts;
    this.version = version;
  }
}

/** The user's decision about the conflicts with one version. It does not apply to later ones. */
export interface Resolution {
  prefer: Side;
  version: number | undefined;
}

const MAX_MERGES = 5;

/** Save an edit of `base`, merged with any changes since. Throws `EditConflict`. */
export async function saveMerged<F, Out extends Identified>(
  resource: Resource<F, Out>,
  base: Stored<Out>,
  mine: Definition,
  whole: readonly string[],
  resolution?: Resolution,
): Promise<{ saved: Stored<Out>; merged: boolean }> {
  let [latest, wanted] = [base, mine];
  for (let merges = 0; ; merges += 1) {
    try {
      const saved = await update(resource, latest, wanted);
      return { saved, merged: !jsonEqual(base.definition, latest.definition) };
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 412) || merges === MAX_MERGES)
        throw error;
    }
    latest = await load(resource, refOf(base));
    const prefer = resolution?.version === latest.version ? resolution?.prefer : undefined;
    const result = merge(base.definition, { mine, theirs: latest.definition }, { prefer, whole });
    if (result.conflicts.length && !prefer)
      throw new EditConflict(result.conflicts, latest.version);
    wanted = result.merged;
  }
}
