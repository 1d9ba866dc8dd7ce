import { parse, stringify } from "lossless-json";
import { withoutAdvice } from "./advice";
import { forBrowser } from "./browserAdvice";
import type { Definition } from "./definition";
import { capitalize } from "./text";

export function formatJson(value: unknown): string {
  return stringify(value, null, 2) ?? "";
}

export interface FieldError {
  field: string;
  message: string;
}

export function optionalText(value: string): string | undefined {
  return value.trim() || undefined;
}

/** Parses a number input. Invalid text is returned as it is, for the server to reject. */
export function optionalNumber(value: string): number | string | undefined {
  const parsed = Number(value);
  return value.trim() && Number.isFinite(parsed) ? parsed : optionalText(value);
}

/** The value of a select for a boolean that a definition may also leave unsaid. */
export type Flag = "" | "true" | "false";

export function toFlag(value: boolean | undefined): Flag {
  return value === undefined ? "" : `${value}`;
}

export function optionalFlag(value: Flag): boolean | undefined {
  return value ? value === "true" : undefined;
}

export function omitUndefined(values: Definition): Definition {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined));
}

/** The error messages for the given fields and their nested fields, joined into one text. */
export function errorsAt(
  errors: readonly { field: string; message: string }[],
  ...fields: string[]
): string | undefined {
  const matching = errors.filter((error) =>
    fields.some((field) => error.field === field || error.field.startsWith(`${field}.`)),
  );
  return matching.length
    ? matching.map((error) => toSentence(forBrowser(withoutAdvice(error.message)))).join(" ")
    : undefined;
}

function toSentence(message: string): string {
  const text = capitalize(message);
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

/** Parses a JSON input. Empty text and null omit the field; invalid JSON is added to `errors`. */
export function optionalJson(value: string, field: string, errors: FieldError[]): unknown {
  try {
    return value.trim() ? (parse(value) ?? undefined) : undefined;
  } catch {
    errors.push({ field, message: "is not valid JSON" });
    return undefined;
  }
}
