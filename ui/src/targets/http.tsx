import { NativeSelect, TextInput } from "@mantine/core";
import { withCurrentValue } from "../editor/choices";
import { DurationInput } from "../forms/DurationInput";
import { Advanced } from "../forms/inputs";
import { errorsAt, omitUndefined, optionalNumber, optionalText } from "../lib/fields";
import { RestartAdvice } from "../runners/RestartAdvice";
import { AccessFields, type AccessForm, accessSummary } from "./AccessFields";
import { DeferredFields, type DeferredForm, deferredForm, deferredOf } from "./DeferredFields";
import { KeywordFields, type KeywordForm, keywordForm, keywordsOf } from "./KeywordFields";
import type { FieldsProps, TargetKind } from "./kind";
import {
  BodyFields,
  HeaderFields,
  type MessageForm,
  messageDefinition,
  messageForm,
} from "./MessageFields";
import { WithPlaceholders } from "./WithPlaceholders";

export interface HttpForm extends MessageForm, KeywordForm, AccessForm {
  url: string;
  method: string;
  redirects: string;
  deferred: DeferredForm;
}

export const http: TargetKind<HttpForm> = {
  label: "HTTP",
  summary: (target) => `${target.method} ${target.url}`,
  Fields,
  toForm(target, exact) {
    return {
      url: target.url ?? "",
      method: target.method ?? "POST",
      ...messageForm(target, exact),
      auth: { type: "", username: "", password: "", token: "", ...target.auth },
      signing: target.signing?.secret ?? "",
      credential: target.credential ?? "",
      redirects: target.redirects ? String(target.redirects) : "",
      deferred: deferredForm(target.deferred),
      ...keywordForm(target),
    };
  },
  toTarget(target, errors) {
    const { auth } = target;
    return omitUndefined({
      url: target.url.trim(),
      method: target.method,
      ...messageDefinition(target, errors),
      auth: auth.type
        ? omitUndefined({
            type: auth.type,
            ...(auth.type === "basic" ? { username: auth.username, password: auth.password } : {}),
            ...(auth.type === "bearer" ? { token: auth.token } : {}),
          })
        : undefined,
      signing: target.signing.trim() ? { secret: target.signing.trim() } : undefined,
      credential: optionalText(target.credential),
      redirects: optionalNumber(target.redirects),
      deferred: deferredOf(target.deferred),
      ...keywordsOf(target),
    });
  },
};

function Fields({ value, onChange, errors }: FieldsProps<HttpForm>) {
  return (
    <div className="fields">
      <NativeSelect
        style={{ gridColumn: "span 2" }}
        label="Method"
        data={withCurrentValue(["POST", "GET", "PUT", "PATCH", "DELETE", "HEAD"], value.method)}
        value={value.method}
        error={errorsAt(errors, "target.method")}
        onChange={(event) => onChange({ method: event.currentTarget.value })}
      />
      <WithPlaceholders secrets onChange={(url) => onChange({ url })}>
        <TextInput
          style={{ gridColumn: "span 10" }}
          label="URL"
          required
          placeholder="https://example.com/hook"
          type="url"
          spellCheck={false}
          autoComplete="off"
          value={value.url}
          error={errorsAt(errors, "target.url")}
        />
      </WithPlaceholders>
      <RestartAdvice message={errors.find((error) => error.field === "target.url")?.message} />
      <HeaderFields value={value} onChange={onChange} errors={errors} />
      <BodyFields value={value} onChange={onChange} errors={errors} />
      <Advanced title="Authentication and signing" summary={accessSummary(value)}>
        <AccessFields value={value} onChange={onChange} errors={errors} />
      </Advanced>
      <Advanced
        title="Timeout and response handling"
        summary={`${value.timeout ? `Timeout ${value.timeout}` : "Default timeout"}${value.deferred.enabled ? ", 202 means running" : ""}${Object.keys(keywordsOf(value)).length ? ", keywords" : ""}`}
      >
        <DurationInput
          style={{ gridColumn: "span 6" }}
          label="Timeout"
          description="Per attempt."
          placeholder="Default"
          value={value.timeout}
          error={errorsAt(errors, "target.timeout")}
          onChange={(event) => onChange({ timeout: event.currentTarget.value })}
        />
        <TextInput
          style={{ gridColumn: "span 6" }}
          label="Maximum redirects"
          description="Up to 10. 301, 302 and 303 change POST to GET."
          placeholder="0"
          inputMode="numeric"
          value={value.redirects}
          error={errorsAt(errors, "target.redirects")}
          onChange={(event) => onChange({ redirects: event.currentTarget.value })}
        />
        <KeywordFields
          value={value}
          onChange={onChange}
          errors={errors}
          searched={value.deferred.enabled ? "response or output" : "response"}
        />
        <DeferredFields
          value={value.deferred}
          errors={errors}
          onChange={(change) => onChange({ deferred: { ...value.deferred, ...change } })}
        />
      </Advanced>
    </div>
  );
}
