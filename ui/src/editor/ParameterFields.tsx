import { Button, Checkbox, NativeSelect, TagsInput, TextInput } from "@mantine/core";
import { IconPlus, IconX } from "@tabler/icons-react";
import { errorsAt, type FieldError, type Flag } from "../lib/fields";
import {
  type ParameterRow,
  parameterRow,
  usesParameter,
  withInherit,
  withName,
} from "../lib/parameters";

const MAX_PARAMETERS = 20;
const MONO = { input: "mono" };

/** The declarations of the values that a trigger may set. */
export function ParameterFields({
  rows,
  offered,
  target,
  onChange,
  errors,
}: {
  rows: readonly ParameterRow[];
  /** The parents that offer each name. */
  offered: ReadonlyMap<string, readonly string[]>;
  /** The target as it would be saved. */
  target: object | undefined;
  onChange: (rows: ParameterRow[]) => void;
  errors: readonly FieldError[];
}) {
  const untaken = [...offered].filter(([name]) => !rows.some((row) => row.name.trim() === name));
  return (
    <>
      <p className="dim" style={{ margin: "0 0 10px" }}>
        A trigger may set these values. The target reads them as <code>{"{{ param.NAME }}"}</code>.
        An inherited one takes the output or parameter of its name from a parent's run, or in a
        failure handler from the failed run.
      </p>
      {rows.map((row, index) => {
        const field = `params.${row.name.trim()}`;
        const change = (part: Partial<ParameterRow>) =>
          onChange(rows.map((other) => (other === row ? { ...row, ...part } : other)));
        const input = (name: "name" | "default" | "pattern" | "path" | "description") => ({
          style: { gridColumn: `span ${name === "path" || name === "description" ? 4 : 3}` },
          value: row[name],
          error: errorsAt(
            errors.filter((error) => name !== "name" || error.field === field),
            name === "name" ? field : `${field}.${name}`,
          ),
          onChange: (event: { currentTarget: HTMLInputElement }) =>
            change({ [name]: event.currentTarget.value }),
        });
        return (
          <fieldset
            key={row.id}
            aria-label={`Parameter ${index + 1}`}
            className="fields"
            style={{
              border: 0,
              borderBottom: "1px solid var(--mantine-color-default-border)",
              margin: "0 0 12px",
              minWidth: 0,
              padding: "0 0 12px",
            }}
          >
            <TextInput
              label="Parameter"
              placeholder="customer"
              {...input("name")}
              onChange={({ currentTarget: { value } }) =>
                change(withName(row, value, offered.has(value.trim())))
              }
            />
            <TextInput
              label="Default"
              disabled={row.required}
              {...input("default")}
              value={row.required ? "" : row.default}
            />
            <TextInput
              label="Pattern"
              placeholder="Any text"
              classNames={MONO}
              spellCheck={false}
              {...input("pattern")}
            />
            <NativeSelect
              style={{ gridColumn: "span 3" }}
              label="Inherit"
              data={[
                { value: "", label: "Not set" },
                { value: "true", label: "Yes" },
                { value: "false", label: "No" },
              ]}
              value={row.inherit}
              error={errorsAt(errors, `${field}.inherit`)}
              onChange={({ currentTarget: { value } }) => change(withInherit(row, value as Flag))}
            />
            <Advice row={row} parents={offered.get(row.name.trim())} target={target} />
            <TagsInput
              style={{ gridColumn: "span 12" }}
              label="Choices"
              placeholder={
                row.choices.length > 0 ? "" : "Any value, or a list instead of a pattern"
              }
              acceptValueOnBlur
              value={row.choices}
              error={errorsAt(errors, `${field}.choices`)}
              onChange={(choices) =>
                // A new row has an empty default, which is none of the choices.
                change({
                  choices,
                  required: row.required || !(row.default || choices.length === 0),
                })
              }
            />
            <TextInput label="Help text" {...input("description")} />
            <TextInput
              label="Path in a webhook's JSON"
              placeholder={row.name.trim() || "data.id"}
              classNames={MONO}
              spellCheck={false}
              {...input("path")}
            />
            <div
              style={{
                gridColumn: "span 4",
                display: "flex",
                alignItems: "center",
                alignSelf: "end",
                justifyContent: "space-between",
              }}
            >
              <Checkbox
                label="Required"
                checked={row.required}
                onChange={(event) =>
                  change({ required: event.currentTarget.checked, preselected: undefined })
                }
              />
              <Button
                variant="subtle"
                color="gray"
                leftSection={<IconX size={14} aria-hidden="true" />}
                aria-label={`Remove parameter ${index + 1}`}
                onClick={() => onChange(rows.filter((other) => other !== row))}
              >
                Remove
              </Button>
            </div>
          </fieldset>
        );
      })}
      <p className="tone-bad" style={{ margin: 0 }}>
        {errors.find(({ field }) => field === "params")?.message}
      </p>
      <div style={{ display: "flex", flexWrap: "wrap", gap: 8 }}>
        <AddButton rows={rows} onChange={onChange} label="Add parameter" />
        {untaken.map(([name, parents]) => (
          <AddButton
            key={name}
            rows={rows}
            onChange={onChange}
            name={name}
            label={`Take ${name} from ${parents.join(", ")}`}
          />
        ))}
      </div>
    </>
  );
}

/** Adds an empty row, or one that inherits `name`. */
function AddButton({
  rows,
  onChange,
  name = "",
  label,
}: {
  rows: readonly ParameterRow[];
  onChange: (rows: ParameterRow[]) => void;
  name?: string;
  label: string;
}) {
  return (
    <Button
      variant="default"
      leftSection={<IconPlus size={14} aria-hidden="true" />}
      disabled={rows.length >= MAX_PARAMETERS}
      onClick={() => onChange([...rows, withName(parameterRow(), name, name !== "")])}
    >
      {label}
    </Button>
  );
}

/** Says why a parent's value would not reach the target. */
function Advice({
  row,
  parents,
  target,
}: {
  row: ParameterRow;
  parents: readonly string[] | undefined;
  target: object | undefined;
}) {
  const name = row.name.trim();
  // A function gets each parameter as an argument.
  const isUsed = !name || usesParameter(target, name) || (target && "function" in target);
  const isUnused = row.inherit === "true" && !isUsed;
  if (!(isUnused || (parents && !row.inherit))) return null;
  return (
    <div className="tone-warn wrap" role="status" style={{ gridColumn: "span 12" }}>
      {isUnused ? (
        <>
          The target never uses this value, so only later jobs get it. Put{" "}
          <code>{`{{ param.${name} }}`}</code> into its{" "}
          {target && "command" in target ? "arguments or environment" : "URL, headers or body"}.
        </>
      ) : (
        `${parents?.join(", ")} offers ${name}. Set Inherit to Yes to take that value.`
      )}
    </div>
  );
}
