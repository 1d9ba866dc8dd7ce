import { optionalNumber, optionalText } from "../lib/fields";

/** How the value of one API field becomes the value of one input, and back. */
export interface PlainField<Input, Stored> {
  /** The input's value in the form of a new resource. */
  blank: Input;
  read(stored: Stored): Input;
  /** `undefined` selects the server's default. */
  write(input: Input): unknown;
}

/** Text, or a duration such as `5m`. */
export const TEXT: PlainField<string, string | null> = {
  blank: "",
  read: (stored) => stored ?? "",
  write: optionalText,
};

export const NUMBER: PlainField<string, number | null> = {
  blank: "",
  read: (stored) => String(stored ?? ""),
  write: optionalNumber,
};

export const FLAG: PlainField<boolean, boolean> = unchanged(false);
export const LIST: PlainField<string[], string[]> = unchanged<string[]>([]);

function unchanged<T>(blank: T): PlainField<T, T> {
  return { blank, read: (stored) => stored, write: (input) => input };
}

type AnyField = PlainField<unknown, unknown>;

/** Derives a form's blank values and both conversions from one row for each field. */
export function plainFields<Table extends Record<string, AnyField>>(table: Table) {
  type Form = { [Name in keyof Table]: Table[Name]["blank"] };
  type Stored = { [Name in keyof Table]: Parameters<Table[Name]["read"]>[0] };
  const mapFields = (convert: (field: AnyField, name: string) => unknown) =>
    Object.fromEntries(Object.entries(table).map(([name, field]) => [name, convert(field, name)]));
  return {
    blank: mapFields((field) => field.blank) as Form,
    read: (stored: Stored) => mapFields((field, name) => field.read(stored[name])) as Form,
    write: (form: Form) => mapFields((field, name) => field.write(form[name])),
  };
}
