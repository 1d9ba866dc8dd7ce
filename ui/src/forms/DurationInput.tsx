import { Text, TextInput, type TextInputProps } from "@mantine/core";

/** An input for a duration such as `5m`. It says what a number without a unit means. */
export function DurationInput(props: TextInputProps) {
  const text = String(props.value ?? "").trim();
  const lacksUnit = /^\d+(\.\d+)?$/.test(text) && Number(text) > 0;
  return (
    <TextInput
      {...props}
      inputContainer={(input) => (
        <div>
          {input}
          {lacksUnit && (
            <Text role="status" size="xs" mt={4} className="tone-warn">
              {text} means seconds; for minutes, write {text}m.
            </Text>
          )}
        </div>
      )}
    />
  );
}
