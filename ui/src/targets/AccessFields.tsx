import { NativeSelect, TextInput } from "@mantine/core";
import { withCurrentValue } from "../editor/choices";
import { errorsAt } from "../lib/fields";
import { CredentialSelect } from "./CredentialSelect";
import type { FieldsProps } from "./kind";

export interface AccessForm {
  /** `type` is empty if the request has no authentication. */
  auth: { type: string; username: string; password: string; token: string };
  /** The name of the signing secret. If empty, the namespace's signing key is used. */
  signing: string;
  credential: string;
}

export function accessSummary({ auth, credential, signing }: AccessForm): string {
  return [auth.type, credential, signing && `signed with ${signing}`].filter(Boolean).join(" · ");
}

/** The inputs for an HTTP target's authentication and signature. */
export function AccessFields({ value, onChange, errors }: FieldsProps<AccessForm>) {
  const { auth } = value;
  const authInput = (
    name: "username" | "password" | "token",
    label: string,
    description?: string,
  ) => (
    <TextInput
      style={{ gridColumn: `span ${auth.type === "basic" ? 4 : 8}` }}
      label={label}
      description={description}
      placeholder={name === "username" ? undefined : "{{ secret.NAME }}"}
      spellCheck={false}
      autoComplete="off"
      value={auth[name]}
      error={errorsAt(errors, `target.auth.${name}`)}
      onChange={(event) => onChange({ auth: { ...auth, [name]: event.currentTarget.value } })}
    />
  );
  const authErrors = errors.filter((error) => error.field === "target.auth");
  return (
    <>
      <NativeSelect
        style={{ gridColumn: "span 4" }}
        label="Authentication"
        description="The Authorization header."
        data={withCurrentValue(
          [
            { value: "", label: "None" },
            { value: "basic", label: "Basic" },
            { value: "bearer", label: "Bearer token" },
          ],
          auth.type,
        )}
        value={auth.type}
        error={errorsAt(authErrors, "target.auth") ?? errorsAt(errors, "target.auth.type")}
        onChange={(event) => onChange({ auth: { ...auth, type: event.currentTarget.value } })}
      />
      {auth.type === "basic" && (
        <>
          {authInput("username", "User name", "Must not contain a colon.")}
          {authInput("password", "Password", "A reference to a secret.")}
        </>
      )}
      {auth.type === "bearer" && authInput("token", "Token", "A reference to a secret.")}
      <CredentialSelect value={value} onChange={onChange} errors={errors} />
      <TextInput
        style={{ gridColumn: "span 12" }}
        label="Signing secret"
        description="The name of a secret that holds a signing key. Defaults to the namespace's key."
        spellCheck={false}
        autoComplete="off"
        value={value.signing}
        error={errorsAt(errors, "target.signing")}
        onChange={(event) => onChange({ signing: event.currentTarget.value })}
      />
    </>
  );
}
