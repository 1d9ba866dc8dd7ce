import { NativeSelect, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import type { ParameterOut } from "../api/schema";
import { inputOf } from "../lib/parameters";

interface Props {
  name: string;
  param: ParameterOut;
  /** Whether the run can inherit from its parents' runs. */
  follows: boolean;
  value: string;
  error?: ReactNode;
  onChange: (value: string) => void;
}

/** The value of one parameter for a run: a list if it has choices, or else a text. */
export function ParameterInput({ name, param, follows, value, error, onChange }: Props) {
  const { initial, required, placeholder } = inputOf(param, follows);
  const common = { label: name, description: param.description, required, error };
  const change = ({ currentTarget }: { currentTarget: { value: string } }) =>
    onChange(currentTarget.value);
  if (!param.choices) {
    return <TextInput {...common} placeholder={placeholder} value={value} onChange={change} />;
  }
  const hint = placeholder ?? (required ? "Choose…" : "");
  const empty = initial === "" || param.choices.includes("") ? [{ value: "", label: hint }] : [];
  // An earlier run may have had a value that has been removed since. The server then says so.
  const values = new Set([...param.choices, value]);
  values.delete("");
  const data = [...empty, ...[...values].map((text) => ({ value: text, label: text }))];
  return <NativeSelect {...common} data={data} value={value} onChange={change} />;
}
