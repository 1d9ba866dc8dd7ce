import { TextInput, type TextInputProps } from "@mantine/core";
import { DurationInput } from "../forms/DurationInput";
import { errorsAt } from "../lib/fields";
import type { FieldsProps } from "./kind";
import { WithPlaceholders } from "./WithPlaceholders";

interface Props<F> extends Omit<TextInputProps, "form"> {
  form: FieldsProps<F>;
  /** The field's name, both in the form and below `parent` in the API. */
  name: keyof F & string;
  parent?: string;
  span?: number;
  /** Whether to offer placeholders. */
  placeholders?: boolean;
  /** Whether the value is a duration. */
  duration?: boolean;
}

export function TargetInput<F>({
  form,
  name,
  parent = "target",
  span = 6,
  placeholders,
  duration,
  ...rest
}: Props<F>) {
  const onChange = (text: string) => form.onChange({ [name]: text } as Partial<F>);
  const Input = duration ? DurationInput : TextInput;
  const input = (
    <Input
      style={{ gridColumn: `span ${span}` }}
      spellCheck={false}
      autoComplete="off"
      value={String(form.value[name] ?? "")}
      error={errorsAt(form.errors, `${parent}.${name}`)}
      onChange={(event) => onChange(event.currentTarget.value)}
      {...rest}
    />
  );
  return placeholders ? <WithPlaceholders onChange={onChange}>{input}</WithPlaceholders> : input;
}
