import { ActionIcon, Button, Textarea, TextInput } from "@mantine/core";
import { IconPlus, IconX } from "@tabler/icons-react";
import type { TargetOut } from "../api/schema";
import { Segments } from "../components/Segments";
import type { Definition } from "../lib/definition";
import { errorsAt, type FieldError, formatJson, optionalJson, optionalText } from "../lib/fields";
import { jsonProblem, prettyJson } from "../lib/json";
import { randomUuid } from "../lib/uuid";
import type { FieldsProps } from "./kind";
import { WithPlaceholders } from "./WithPlaceholders";

type BodyKind = "none" | "json" | "text" | "base64";

interface Header {
  /** The React key of the row. It is random, so that it stays unique in a restored draft. */
  id: string;
  name: string;
  value: string;
}

/** The inputs that HTTP requests and queue messages share. */
export interface MessageForm {
  headers: Header[];
  bodyKind: BodyKind;
  body: string;
  timeout: string;
}

export function messageForm(target: TargetOut, exact: Definition): MessageForm {
  const [bodyKind, body] = bodyOf(exact);
  return {
    headers: Object.entries(target.headers ?? {}).map(([name, value]) => headerRow(name, value)),
    bodyKind,
    body,
    timeout: target.timeout ?? "",
  };
}

export function messageDefinition(target: MessageForm, errors: FieldError[]): Definition {
  const { bodyKind, body } = target;
  const headers = target.headers
    .map((header) => [header.name.trim(), header.value])
    .filter(([name, value]) => name || value);
  for (const [index, [name]] of headers.entries()) {
    if (headers.findIndex(([other]) => other === name) < index) {
      errors.push({ field: `target.headers.${name}`, message: "is duplicated" });
    }
  }
  return {
    headers: headers.length ? Object.fromEntries(headers) : undefined,
    body: bodyKind === "json" ? optionalJson(body, "target.body", errors) : undefined,
    body_text: bodyKind === "text" ? body : undefined,
    body_base64: bodyKind === "base64" ? body.trim() : undefined,
    timeout: optionalText(target.timeout),
  };
}

export function headerRow(name = "", value = ""): Header {
  return { id: randomUuid(), name, value };
}

function bodyOf({ body, body_text, body_base64 }: Definition): [BodyKind, string] {
  if (body !== undefined && body !== null) return ["json", formatJson(body)];
  if (body_text !== undefined) return ["text", String(body_text)];
  if (body_base64 !== undefined) return ["base64", String(body_base64)];
  return ["none", ""];
}

export function HeaderFields({
  value,
  onChange,
  errors,
  label = "Headers",
}: FieldsProps<MessageForm> & { label?: string }) {
  const setHeader = (id: string, change: { name?: string; value?: string }) =>
    onChange({
      headers: value.headers.map((other) => (other.id === id ? { ...other, ...change } : other)),
    });
  return (
    <div style={{ gridColumn: "1 / -1" }}>
      <div style={{ fontWeight: 500, marginBottom: 4 }}>{label}</div>
      {value.headers.map((header) => {
        const error = errors.find((error) => error.field === `target.headers.${header.name}`);
        return (
          <div key={header.id} style={{ display: "flex", gap: 6, marginBottom: 6 }}>
            <TextInput
              w="34%"
              aria-label="Header name"
              placeholder="X-Team"
              spellCheck={false}
              value={header.name}
              error={error ? errorsAt([error], error.field) : undefined}
              onChange={(event) => setHeader(header.id, { name: event.currentTarget.value })}
            />
            <WithPlaceholders secrets onChange={(value) => setHeader(header.id, { value })}>
              <TextInput
                className="grow"
                aria-label="Header value"
                spellCheck={false}
                value={header.value}
              />
            </WithPlaceholders>
            <ActionIcon
              variant="subtle"
              color="gray"
              size={34}
              aria-label={`Remove header ${header.name}`}
              onClick={() =>
                onChange({ headers: value.headers.filter((other) => other.id !== header.id) })
              }
            >
              <IconX size={15} aria-hidden="true" />
            </ActionIcon>
          </div>
        );
      })}
      <Button
        variant="subtle"
        color="gray"
        px={4}
        leftSection={<IconPlus size={14} aria-hidden="true" />}
        onClick={() => onChange({ headers: [...value.headers, headerRow()] })}
      >
        Add header
      </Button>
    </div>
  );
}

export function BodyFields({
  value,
  onChange,
  errors,
  kinds,
}: FieldsProps<MessageForm> & { kinds?: string[] }) {
  return (
    <div style={{ gridColumn: "1 / -1" }}>
      <div className="pair" style={{ alignItems: "center", flexWrap: "wrap", marginBottom: 6 }}>
        <span style={{ fontWeight: 500 }}>Body</span>
        <Segments
          value={value.bodyKind}
          onChange={(kind) => onChange({ bodyKind: kind as BodyKind })}
          data={[
            { value: "none", label: "None" },
            { value: "json", label: "JSON" },
            { value: "text", label: "Text" },
            { value: "base64", label: "Base64" },
          ].filter((kind) => !kinds || kinds.includes(kind.value))}
          label="Payload type"
        />
        {value.bodyKind === "json" && (
          <Button
            variant="subtle"
            color="gray"
            ml="auto"
            px={8}
            disabled={!value.body.trim() || jsonProblem(value.body) !== null}
            onClick={() => onChange({ body: prettyJson(value.body) })}
          >
            Format
          </Button>
        )}
      </div>
      {value.bodyKind !== "none" && <Body value={value} onChange={onChange} errors={errors} />}
    </div>
  );
}

function Body({ value, onChange, errors }: FieldsProps<MessageForm>) {
  const field =
    value.bodyKind === "json"
      ? "target.body"
      : value.bodyKind === "text"
        ? "target.body_text"
        : "target.body_base64";
  const syntaxError =
    value.bodyKind === "json" && value.body.trim() ? jsonProblem(value.body) : null;
  const input = (
    <Textarea
      aria-label="Body"
      autosize
      minRows={5}
      maxRows={24}
      spellCheck={false}
      classNames={{ input: "mono" }}
      placeholder={value.bodyKind === "json" ? '{"report": "{{ job_name }}"}' : undefined}
      value={value.body}
      error={
        syntaxError ??
        errorsAt(
          errors.filter((error) => error.field === field || error.field.startsWith(`${field}.`)),
          field,
        )
      }
      onKeyDown={(event) => {
        // Enter indents the new line like the previous one. Tab is left for keyboard navigation.
        if (event.key !== "Enter" || value.bodyKind !== "json") return;
        const area = event.currentTarget;
        const before = area.value.slice(0, area.selectionStart);
        const line = before.slice(before.lastIndexOf("\n") + 1);
        const indent = (/^\s*/.exec(line)?.[0] ?? "") + (/[[{]\s*$/.test(line) ? "  " : "");
        if (!indent) return;
        event.preventDefault();
        area.setRangeText(`\n${indent}`, area.selectionStart, area.selectionEnd, "end");
        onChange({ body: area.value });
      }}
      onChange={(event) => onChange({ body: event.currentTarget.value })}
    />
  );
  return value.bodyKind === "base64" ? (
    input
  ) : (
    <WithPlaceholders secrets onChange={(body) => onChange({ body })}>
      {input}
    </WithPlaceholders>
  );
}
