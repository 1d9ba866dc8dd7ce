import { ActionIcon, Combobox, useCombobox } from "@mantine/core";
import { IconBraces } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import {
  type ChangeEvent,
  cloneElement,
  createContext,
  type KeyboardEvent,
  type ReactElement,
  useContext,
  useId,
  useState,
} from "react";
import { flushSync } from "react-dom";
import { secretsQuery } from "../api/queries";
import { findBegun, insertPlaceholder, PLACEHOLDERS, type Placeholder } from "./placeholders";

type Field = HTMLInputElement | HTMLTextAreaElement;

/** The names of the parameters of the job that is being edited. */
export const ParameterNames = createContext<readonly string[]>([]);

const MAX_OFFERED = 50;

interface Props {
  /** A `TextInput` or `Textarea`, whose own `onChange` is replaced. */
  children: ReactElement<{ onKeyDown?: (event: KeyboardEvent<Field>) => void }>;
  onChange: (text: string) => void;
  /** Whether the field may refer to secrets. */
  secrets?: boolean;
}

/** Offers placeholders in an input: when `{{` is typed, and from a button inside it. */
export function WithPlaceholders({ children, onChange, secrets = false }: Props) {
  const id = useId();
  // What has been typed of a name; `null` while the list is closed.
  const [typed, setTyped] = useState<string | null>(null);
  const [active, setActive] = useState(0);
  const offered = useOffered(typed, secrets);
  const opened = offered.length > 0;
  const store = useCombobox({ opened, onOpenedChange: (open) => open || setTyped(null) });
  const field = () => document.getElementById(id) as Field;
  const offer = (name: string | null) => {
    setTyped(name);
    setActive(0);
  };
  const insert = (name: string) => {
    const input = field();
    const [start, end] = [input.selectionStart ?? 0, input.selectionEnd ?? 0];
    const { text, caret } = insertPlaceholder(input.value, start, end, name);
    // The new text moves the caret to its end, so it is rendered first.
    flushSync(() => onChange(text));
    input.setSelectionRange(caret, caret);
    offer(null);
  };
  const onKeyDown = (event: KeyboardEvent<Field>) => {
    const chosen = offered[active];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!chosen) return children.props.onKeyDown?.(event);
    if (step) {
      const next = (active + step + offered.length) % offered.length;
      setActive(next);
      document.getElementById(`${id}-${next}`)?.scrollIntoView({ block: "nearest" });
    } else if (event.key === "Enter") insert(chosen[0]);
    else if (event.key === "Escape") offer(null);
    else return;
    event.preventDefault();
  };
  const inputProps = {
    id,
    "aria-autocomplete": "list",
    "aria-activedescendant": opened ? `${id}-${active}` : undefined,
    onChange({ currentTarget: { value, selectionStart } }: ChangeEvent<Field>) {
      onChange(value);
      offer(findBegun(value.slice(0, selectionStart ?? 0))?.name ?? null);
    },
    onKeyDown,
    onBlur: () => offer(null),
    rightSectionPointerEvents: "all",
    rightSection: (
      <ActionIcon
        variant="subtle"
        color="gray"
        aria-label="Insert a placeholder"
        data-tip={opened ? undefined : "Insert a placeholder, or type {{"}
        onMouseDown={(event) => event.preventDefault()} // The input keeps its focus and caret.
        onClick={() => {
          const input = field();
          // An input that has not had the focus yet may have its caret at the beginning.
          if (document.activeElement !== input && input.selectionEnd === 0)
            input.setSelectionRange(input.value.length, input.value.length);
          input.focus();
          offer(opened ? null : "");
        }}
      >
        <IconBraces size={16} aria-hidden="true" />
      </ActionIcon>
    ),
  };
  return (
    <Combobox store={store} onOptionSubmit={insert} keepMounted={false} withinPortal={false}>
      <Combobox.DropdownTarget>{cloneElement(children, inputProps)}</Combobox.DropdownTarget>
      <Combobox.Dropdown>
        <Combobox.Options aria-label="Placeholders" className="placeholder-list" tabIndex={-1}>
          {offered.map(([name, meaning], index) => (
            <Combobox.Option
              key={name}
              id={`${id}-${index}`}
              value={name}
              aria-selected={index === active}
            >
              <code>{name}</code> <span className="dim">{meaning}</span>
            </Combobox.Option>
          ))}
        </Combobox.Options>
      </Combobox.Dropdown>
    </Combobox>
  );
}

/** The placeholders whose names contain what has been typed. */
function useOffered(typed: string | null, withSecrets: boolean): Placeholder[] {
  const parameters = useContext(ParameterNames);
  // These are only suggestions, and some keys may not list secrets.
  const enabled = withSecrets && typed !== null;
  const secrets = useQuery({ ...secretsQuery(), enabled, retry: false }).data?.items ?? [];
  if (typed === null) return [];
  const all = [
    ...parameters.map((name): Placeholder => [`param.${name}`, "A parameter of the run"]),
    ...PLACEHOLDERS,
    ...(withSecrets ? secrets : []).map(({ name }): Placeholder => [`secret.${name}`, "A secret"]),
  ];
  const part = typed.toLowerCase();
  return all.filter(([name]) => name.toLowerCase().includes(part)).slice(0, MAX_OFFERED);
}
