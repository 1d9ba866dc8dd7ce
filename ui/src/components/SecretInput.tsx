import { ActionIcon, Textarea, type TextareaProps } from "@mantine/core";
import { IconEye, IconEyeOff } from "@tabler/icons-react";
import { useState } from "react";
import { count } from "../lib/text";

type Props = Omit<TextareaProps, "value" | "onChange" | "onKeyDown"> & {
  value: string;
  onChange: (value: string) => void;
  /** Called on Enter. By default, that submits the form. */
  onEnter?: () => void;
};

/**
 * A masked input for the value of a secret. It is no password input, because browsers turn the line
 * breaks of what is pasted there into spaces.
 */
export function SecretInput({ value, onChange, onEnter, description, ...rest }: Props) {
  const [isShown, setShown] = useState(false);
  const lines = value.trimEnd().split("\n").length;
  const Icon = isShown ? IconEyeOff : IconEye;
  return (
    <Textarea
      {...rest}
      description={lines > 1 ? `It has ${count(lines, "line")}.` : description}
      autosize
      maxRows={6}
      autoComplete="off"
      autoCapitalize="none"
      autoCorrect="off"
      spellCheck={false}
      classNames={{ input: isShown ? "mono" : "mono masked" }}
      rightSection={
        <ActionIcon
          variant="subtle"
          color="gray"
          aria-label={isShown ? "Hide" : "Show"}
          onClick={() => setShown(!isShown)}
        >
          <Icon size={16} aria-hidden="true" />
        </ActionIcon>
      }
      value={value}
      onChange={(event) => onChange(withoutLoneLineEnd(event.currentTarget.value))}
      onKeyDown={(event) => {
        if (event.key !== "Enter" || event.nativeEvent.isComposing) return;
        event.preventDefault();
        if (onEnter) onEnter();
        else event.currentTarget.form?.requestSubmit();
      }}
    />
  );
}

/** A token is often copied with the end of its line, which would break a header. */
function withoutLoneLineEnd(text: string): string {
  return /^[^\n]*\n$/.test(text) ? text.slice(0, -1) : text;
}
