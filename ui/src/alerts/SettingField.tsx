import {
  ActionIcon,
  Button,
  Input,
  NativeSelect,
  PasswordInput,
  Switch,
  TagsInput,
  Textarea,
  TextInput,
} from "@mantine/core";
import { IconPlus, IconX } from "@tabler/icons-react";
import type { SettingOut } from "../api/schema";
import {
  type HeaderLine,
  headerLine,
  MASKED_SECRET,
  type SettingValue,
  settingLabel,
} from "./channelForm";

/** The input for one channel setting. The setting's declaration determines the input type. */
export function SettingField({
  setting,
  value,
  hasStoredSecret,
  error,
  onChange,
}: {
  setting: SettingOut;
  value: SettingValue;
  /** Whether the server has a secret value stored for this setting. */
  hasStoredSecret: boolean;
  error: string | undefined;
  onChange: (value: SettingValue) => void;
}) {
  const common = {
    label: settingLabel(setting.name),
    description: setting.secret ? `${setting.about} Accepts {{ secret.NAME }}.` : setting.about,
    required: setting.required,
    error,
  };
  const placeholder = setting.example ?? (setting.default ? String(setting.default) : undefined);
  if (setting.form === "headers") {
    return (
      <HeadersField
        {...common}
        value={value}
        hasStoredSecret={hasStoredSecret}
        onChange={onChange}
      />
    );
  }
  if (setting.secret) {
    return (
      <PasswordInput
        {...common}
        // A stored secret value does not have to be entered again.
        required={setting.required && value !== MASKED_SECRET}
        withAsterisk={setting.required}
        autoComplete="off"
        placeholder={
          value === MASKED_SECRET
            ? "Saved. Type to replace"
            : hasStoredSecret
              ? "Removed"
              : placeholder
        }
        value={value === MASKED_SECRET ? "" : String(value)}
        onChange={(event) =>
          onChange(event.currentTarget.value || (hasStoredSecret ? MASKED_SECRET : ""))
        }
        {...(hasStoredSecret && !setting.required
          ? { inputContainer: (input) => <RemovableSecret {...{ input, value, onChange }} /> }
          : {})}
      />
    );
  }
  switch (setting.form) {
    case "switch":
      return (
        <Switch
          label={common.label}
          description={common.description}
          error={error}
          checked={value === true}
          onChange={(event) => onChange(event.currentTarget.checked)}
        />
      );
    case "choice":
      return (
        <NativeSelect
          {...common}
          data={setting.choices ?? []}
          value={String(value)}
          onChange={(event) => onChange(event.currentTarget.value)}
        />
      );
    case "template":
      return (
        <Textarea
          {...common}
          placeholder={placeholder}
          classNames={{ input: "mono" }}
          spellCheck={false}
          autosize
          minRows={3}
          value={String(value)}
          onChange={(event) => onChange(event.currentTarget.value)}
        />
      );
    case "texts":
      return (
        <TagsInput
          {...common}
          placeholder={Array.isArray(value) && value.length ? "" : exampleOf(setting)}
          acceptValueOnBlur
          value={value as string[]}
          onChange={onChange}
        />
      );
    default:
      return (
        <TextInput
          {...common}
          placeholder={placeholder}
          spellCheck={false}
          autoComplete="off"
          inputMode={setting.form === "number" ? "numeric" : undefined}
          value={String(value)}
          onChange={(event) => onChange(event.currentTarget.value)}
        />
      );
  }
}

/** Formats a JSON example as plain text: `["ops@example.com"]` becomes `ops@example.com`. */
function exampleOf(setting: SettingOut): string {
  try {
    return [JSON.parse(setting.example ?? '""')].flat().join(", ");
  } catch {
    return setting.example ?? "";
  }
}

/** Adds a Remove or Undo button to the input of an optional secret value. */
function RemovableSecret({
  input,
  value,
  onChange,
}: {
  input: React.ReactNode;
  value: SettingValue;
  onChange: (value: SettingValue) => void;
}) {
  return (
    <div style={{ display: "flex", gap: 6, alignItems: "center" }}>
      <div className="grow">{input}</div>
      <Button
        variant="default"
        size="compact-sm"
        onClick={() => onChange(value === MASKED_SECRET ? "" : MASKED_SECRET)}
      >
        {value === MASKED_SECRET ? "Remove" : "Undo"}
      </Button>
    </div>
  );
}

function HeadersField({
  label,
  description,
  error,
  value,
  hasStoredSecret,
  onChange,
}: {
  label: string;
  description: string;
  error: string | undefined;
  value: SettingValue;
  hasStoredSecret: boolean;
  onChange: (value: SettingValue) => void;
}) {
  const rows = Array.isArray(value) ? (value as HeaderLine[]) : [];
  const change = (id: number, patch: Partial<HeaderLine>) =>
    onChange(rows.map((other) => (other.id === id ? { ...other, ...patch } : other)));
  return (
    <fieldset style={{ border: 0, padding: 0, margin: 0, minWidth: 0 }}>
      <legend style={{ padding: 0 }}>
        <Input.Label component="span">{label}</Input.Label>
        <Input.Description>{description}</Input.Description>
      </legend>
      <div className="grid" style={{ gap: 6, marginTop: 5 }}>
        {value === MASKED_SECRET && (
          <div className="dim">Saved headers are hidden. New headers replace all of them.</div>
        )}
        {rows.map((header, index) => (
          <div key={header.id} style={{ display: "flex", gap: 6, alignItems: "center" }}>
            <TextInput
              className="grow"
              aria-label={`Name of header ${index + 1}`}
              placeholder="Authorization"
              value={header.name}
              onChange={(event) => change(header.id, { name: event.currentTarget.value })}
            />
            <PasswordInput
              className="grow"
              aria-label={`Value of header ${index + 1}`}
              autoComplete="off"
              value={header.value}
              onChange={(event) => change(header.id, { value: event.currentTarget.value })}
            />
            <ActionIcon
              variant="subtle"
              color="gray"
              aria-label={`Remove header ${index + 1}`}
              onClick={() => onChange(rows.filter((other) => other.id !== header.id))}
            >
              <IconX size={15} aria-hidden="true" />
            </ActionIcon>
          </div>
        ))}
        <div style={{ display: "flex", gap: 6, flexWrap: "wrap" }}>
          <Button
            variant="default"
            size="compact-sm"
            leftSection={<IconPlus size={13} aria-hidden="true" />}
            onClick={() => onChange([...rows, headerLine()])}
          >
            {value === MASKED_SECRET ? "Replace headers" : "Add header"}
          </Button>
          {hasStoredSecret && (
            <Button
              variant="default"
              size="compact-sm"
              onClick={() => onChange(value === MASKED_SECRET ? [] : MASKED_SECRET)}
            >
              {value === MASKED_SECRET ? "Remove all" : "Keep existing headers"}
            </Button>
          )}
        </div>
        {error && <Input.Error role="alert">{error}</Input.Error>}
      </div>
    </fieldset>
  );
}
