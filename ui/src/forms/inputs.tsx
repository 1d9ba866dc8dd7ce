import { Button, TextInput, type TextInputProps } from "@mantine/core";
import { createContext, memo, type ReactNode, useContext, useState } from "react";
import { errorsAt } from "../lib/fields";
import type { Identified } from "./resource";
import type { Editor } from "./useEditor";

interface SectionProps {
  title?: string;
  children: ReactNode;
  /** The children have their own layout, instead of the 12-column grid. */
  plain?: boolean;
}

export function Section({
  title,
  description,
  plain,
  children,
}: SectionProps & { description?: string }) {
  return (
    <section className="form-section">
      {title && <h2>{title}</h2>}
      {description && <p>{description}</p>}
      {plain ? children : <div className="fields">{children}</div>}
    </section>
  );
}

/** Whether collapsed sections must be up to date, because the form looks for errors in them. */
export const UpdatesCollapsed = createContext(true);

/** Keeps its previous children while `frozen`. Most inputs of a form are in collapsed sections. */
const Freeze = memo(
  ({ children }: { frozen: boolean; children: ReactNode }) => children,
  (_, next) => next.frozen,
);

/** A collapsed section. The form expands it when one of its inputs has an error. */
export function Advanced({
  title,
  summary,
  open = false,
  lazy = false,
  plain,
  children,
}: SectionProps & {
  /** The current settings in a few words, shown while it is collapsed. */
  summary?: string;
  /** Expands it, at the start or when this first becomes true. */
  open?: boolean;
  /** Whether to leave the children out while it is collapsed and `open` is false. */
  lazy?: boolean;
}) {
  const [wasOpened, setWasOpened] = useState(open);
  if (open && !wasOpened) setWasOpened(true);
  const [expanded, setExpanded] = useState(open);
  const updatesCollapsed = useContext(UpdatesCollapsed);
  return (
    <details
      className="advanced"
      open={wasOpened}
      onToggle={(event) => setExpanded(event.currentTarget.open)}
      // The toggle event comes late, and a frozen input would write old values back until then.
      onFocus={(event) => setExpanded(event.currentTarget.open)}
    >
      <summary>
        {title}
        {summary && <span className="dim">{summary}</span>}
      </summary>
      {(!lazy || open || expanded) && (
        <Freeze frozen={!expanded && !updatesCollapsed}>
          {plain ? children : <div className="fields">{children}</div>}
        </Freeze>
      )}
    </details>
  );
}

/** A valid name that resembles `text`: `nightly-report` for `Nightly Report`. */
export function suggestName(text: string): string {
  return text
    .normalize("NFKD")
    .replace(/\p{M}/gu, "")
    .toLowerCase()
    .replace(/[^a-z0-9._-]+/g, "-")
    .replace(/^[._-]+/, "")
    .slice(0, 100)
    .replace(/(^|[^-])-+$/, "$1");
}

/** The name of a resource. It is hidden while editing, unless the resource can be renamed. */
export function NameInput<F extends { name: string }, Out extends Identified>({
  editor,
  renames = false,
  ...rest
}: { editor: Editor<F, Out>; renames?: boolean } & TextInputProps) {
  if (editor.stored && !renames) return null;
  const { name } = editor.form;
  const setName = (text: string) => editor.set({ name: text } as Partial<F>);
  const error = errorsAt(editor.errors, "name");
  const suggestion = suggestName(name);
  return (
    <div style={{ gridColumn: "span 6" }}>
      <TextInput
        label="Name"
        description="Use a-z, 0-9, dot, dash or underscore."
        spellCheck={false}
        autoComplete="off"
        autoCapitalize="none"
        value={name}
        error={error}
        onChange={(event) => setName(event.currentTarget.value)}
        {...rest}
      />
      {error && suggestion && suggestion !== name.trim() && (
        <Button variant="default" size="compact-xs" mt={6} onClick={() => setName(suggestion)}>
          Use {suggestion}
        </Button>
      )}
    </div>
  );
}

/** A row of toggle buttons, such as the days of the week. */
export function Chips<T extends string | number>({
  label,
  options,
  value,
  required = false,
  onChange,
}: {
  label: string;
  options: readonly (readonly [T, string])[];
  value: readonly T[];
  /** The last selected option cannot be deselected. */
  required?: boolean;
  onChange: (value: T[]) => void;
}) {
  const toggle = (option: T) => {
    const next = value.includes(option)
      ? value.filter((other) => other !== option)
      : [...value, option];
    if (next.length || !required) onChange(next);
  };
  return (
    <fieldset className="chip-field">
      <legend>{label}</legend>
      <div className="chips">
        {options.map(([option, text]) => (
          <button
            type="button"
            key={option}
            className="chip"
            aria-pressed={value.includes(option)}
            onClick={() => toggle(option)}
          >
            {text}
          </button>
        ))}
      </div>
    </fieldset>
  );
}
