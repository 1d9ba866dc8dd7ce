import { TextInput } from "@mantine/core";
import { DurationInput } from "../forms/DurationInput";
import { errorsAt, omitUndefined, optionalText } from "../lib/fields";
import { KeywordFields, type KeywordForm, keywordForm, keywordsOf } from "./KeywordFields";
import type { TargetKind } from "./kind";

export const pythonFunction: TargetKind<{ function: string; timeout: string } & KeywordForm> = {
  label: "Function",
  summary: (target) =>
    `Runs the function ${target.function}${target.path ? ` (${target.method} ${target.path})` : ""}`,
  toForm: (target) => ({
    function: target.function ?? "",
    timeout: target.timeout ?? "",
    ...keywordForm(target),
  }),
  toTarget: (form) =>
    omitUndefined({
      function: form.function.trim(),
      timeout: optionalText(form.timeout),
      ...keywordsOf(form),
    }),
  Fields: ({ value, onChange, errors }) => (
    <div className="fields">
      <TextInput
        style={{ gridColumn: "span 8" }}
        label="Function"
        description="PROGRAM/NAME. Runs only in a process that declares this function."
        placeholder="shop/clean-up"
        required
        spellCheck={false}
        value={value.function}
        error={errorsAt(errors, "target.function")}
        onChange={(event) => onChange({ function: event.currentTarget.value })}
      />
      <DurationInput
        style={{ gridColumn: "span 4" }}
        label="Timeout"
        description="Per attempt."
        placeholder="Default"
        value={value.timeout}
        error={errorsAt(errors, "target.timeout")}
        onChange={(event) => onChange({ timeout: event.currentTarget.value })}
      />
      <KeywordFields value={value} onChange={onChange} errors={errors} searched="result" />
    </div>
  ),
};
