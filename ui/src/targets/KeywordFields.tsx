import { TagsInput } from "@mantine/core";
import type { TargetOut } from "../api/schema";
import type { Definition } from "../lib/definition";
import { errorsAt } from "../lib/fields";
import type { FieldsProps } from "./kind";

export interface KeywordForm {
  failure_keywords: string[];
  success_keywords: string[];
}

/** The keyword lists, in the order in which they apply. */
export const KEYWORDS = [
  { name: "failure_keywords", field: "target.failure_keywords", label: "Failure keywords" },
  { name: "success_keywords", field: "target.success_keywords", label: "Success keywords" },
] as const;

export function keywordForm(target: TargetOut): KeywordForm {
  return {
    failure_keywords: target.failure_keywords ?? [],
    success_keywords: target.success_keywords ?? [],
  };
}

export function keywordsOf(form: KeywordForm): Definition {
  const used = KEYWORDS.filter(({ name }) => form[name].length > 0);
  return Object.fromEntries(used.map(({ name }) => [name, form[name]]));
}

/** `searched` names the text in which the keywords are looked for. */
export function KeywordFields({
  value,
  onChange,
  errors,
  searched,
}: FieldsProps<KeywordForm> & { searched: string }) {
  return KEYWORDS.map(({ name, field, label }) => (
    <TagsInput
      key={name}
      style={{ gridColumn: "span 6" }}
      label={label}
      description={`The run fails if its ${searched} contains ${name === "failure_keywords" ? "one" : "none"}. Case-sensitive.`}
      placeholder="Type and press Enter"
      splitChars={[]}
      isDuplicate={(keyword, keywords) => keywords.includes(keyword)}
      value={value[name]}
      error={errorsAt(errors, field)}
      onChange={(keywords) => onChange({ [name]: keywords })}
    />
  ));
}
