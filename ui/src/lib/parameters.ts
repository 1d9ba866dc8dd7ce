import type { JobOut, ParameterOut } from "../api/schema";
import {
  type FieldError,
  type Flag,
  omitUndefined,
  optionalFlag,
  optionalText,
  toFlag,
} from "./fields";
import { randomUuid } from "./uuid";

/** The inputs for one parameter of a job. `id` is the React key of the row. */
export interface ParameterRow {
  id: string;
  name: string;
  /** Whether it has no default. An empty text is a default too. */
  required: boolean;
  default: string;
  pattern: string;
  choices: string[];
  path: string;
  description: string;
  inherit: Flag;
  /** What the row had before its name preselected Inherit. */
  preselected?: { inherit: Flag; required: boolean } | undefined;
}

export function parameterRow(name = "", saved: ParameterOut = { default: "" }): ParameterRow {
  return {
    id: randomUuid(),
    name,
    required: saved.default === undefined,
    default: saved.default ?? "",
    pattern: saved.pattern ?? "",
    choices: saved.choices ?? [],
    path: saved.path ?? "",
    description: saved.description ?? "",
    inherit: toFlag(saved.inherit),
  };
}

/** A row with another Inherit. A new one's empty default would hide that a value is missing. */
export function withInherit(row: ParameterRow, inherit: Flag): ParameterRow {
  const required = (row.preselected ?? row).required || (inherit === "true" && !row.default);
  return { ...row, inherit, required, preselected: undefined };
}

/** A renamed row. It inherits a name that is offered, until somebody has chosen otherwise. */
export function withName(row: ParameterRow, name: string, isOffered: boolean): ParameterRow {
  const own = row.preselected ? { ...row, ...row.preselected, preselected: undefined } : row;
  if (!isOffered || own.inherit) return { ...own, name };
  const preselected = { inherit: own.inherit, required: own.required };
  return { ...withInherit(own, "true"), name, preselected };
}

/** Whether a target, as JSON, has the placeholder of a parameter. */
export function usesParameter(target: unknown, name: string): boolean {
  const used = JSON.stringify(target ?? {}).matchAll(/\{\{\s*param\.(\w+)/g);
  return [...used].some((match) => match[1] === name);
}

/** The input for a run's value. A run that `follows` its parents' runs can inherit from them. */
export function inputOf({ default: value, inherit }: ParameterOut, follows: boolean) {
  if (!inherit) return { initial: value ?? "", required: value === undefined };
  // The default is only a hint: if it were sent, it would replace the inherited value.
  if (follows) return { initial: "", required: false, placeholder: "From the parent's run" };
  return { initial: "", required: value === undefined, placeholder: value };
}

/** The values of a run's inputs, without the empty ones of parameters with `inherit`. */
export function valuesToSend({ params }: Pick<JobOut, "params">, typed: Record<string, unknown>) {
  return Object.fromEntries(
    Object.entries(typed).filter(([name, value]) => value !== "" || !params?.[name]?.inherit),
  );
}

/** The parameters to save, without the empty rows. A repeated name is added to `errors`. */
export function parametersOf(rows: readonly ParameterRow[], errors: FieldError[]) {
  const params = new Map<string, unknown>();
  for (const row of rows) {
    const name = row.name.trim();
    const given = [
      row.default,
      row.pattern,
      ...row.choices,
      row.path,
      row.description,
      row.inherit,
    ];
    if (!(name || given.some(Boolean))) continue;
    if (params.has(name)) errors.push({ field: `params.${name}`, message: "is declared twice" });
    params.set(
      name,
      omitUndefined({
        default: row.required ? undefined : row.default,
        pattern: row.pattern || undefined,
        choices: row.choices.length > 0 ? row.choices : undefined,
        description: row.description || undefined,
        path: optionalText(row.path),
        inherit: optionalFlag(row.inherit),
      }),
    );
  }
  return params.size ? Object.fromEntries(params) : undefined;
}
