import { Button, PasswordInput, Stack, TextInput } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { api, unwrap } from "../api/client";
import { ApiError, messageOf } from "../api/problem";
import { features } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { errorsAt } from "../lib/fields";
import { capitalize } from "../lib/text";
import { InvalidLink } from "./InvalidLink";

const PATH = "/api/v1/session/password";
const MIN_LENGTH = 12;

/** Phones zoom into smaller inputs. */
const STYLES = { input: { fontSize: 16 } };

/** The inputs by name. Each form has, and reads, only some of them. */
type Values = Record<"email" | "password" | "current_password" | "code", string>;

/** The inputs are read on submit, because password managers may fill them without an event. */
export function PasswordForm({
  needsCode = false,
  label,
  submit,
  children,
}: {
  label: string;
  /** Otherwise the input for a code appears when the server asks for one. */
  needsCode?: boolean;
  submit: (values: Values) => Promise<unknown>;
  children: (errorAt: (field: string) => ReactNode) => ReactNode;
}) {
  const { mutate, error, isPending } = useMutation({ mutationFn: submit, gcTime: 0 });
  const errors =
    error instanceof ApiError
      ? error.fields.filter(({ field }) => /email|password|code/.test(field))
      : [];
  const [asked, setAsked] = useState(false);
  const asks = errors.some(({ field, code }) => field === "code" && code === "required");
  if (asks && !asked) setAsked(true);
  return (
    <form
      method="post"
      onSubmit={(event) => {
        event.preventDefault();
        mutate(Object.fromEntries(new FormData(event.currentTarget)) as Values);
      }}
    >
      <Stack gap={12}>
        {children((field) => errorsAt(errors, field))}
        {(needsCode || asked) && (
          <TextInput {...CODE} autoFocus={asked} error={!asks && errorsAt(errors, "code")} />
        )}
        {error && errors.length === 0 && <ErrorNote error={capitalize(messageOf(error))} />}
        <Button type="submit" size="sm" loading={isPending}>
          {label}
        </Button>
      </Stack>
    </form>
  );
}

const REQUIRED = { size: "md", styles: STYLES, required: true, withAsterisk: false } as const;
const EMAIL = {
  ...REQUIRED,
  label: "Email",
  name: "email",
  type: "email",
  autoComplete: "username",
};
export const CURRENT_PASSWORD = {
  ...REQUIRED,
  label: "Current password",
  name: "current_password",
  autoComplete: "current-password",
};
export const CODE = {
  ...REQUIRED,
  label: "Code",
  description: "From your authenticator app, or a recovery code.",
  name: "code",
  autoComplete: "one-time-code",
  autoCapitalize: "none",
  spellCheck: false,
};
const NEW_PASSWORD = {
  ...REQUIRED,
  label: "New password",
  description: `At least ${MIN_LENGTH} characters.`,
  name: "password",
  autoComplete: "new-password",
  minLength: MIN_LENGTH,
};

export function PasswordSignIn({ onSignedIn }: { onSignedIn: () => unknown }) {
  return (
    <PasswordForm
      label="Sign in"
      submit={({ email, password, code }) =>
        unwrap(api.POST(PATH, { body: { email, password, code } })).then(onSignedIn)
      }
    >
      {(errorAt) => (
        <>
          <TextInput {...EMAIL} autoFocus={!features.has("sso")} error={errorAt("email")} />
          <PasswordInput
            {...REQUIRED}
            label="Password"
            description="If you have forgotten it, ask an admin for a link."
            name="password"
            autoComplete="current-password"
            error={errorAt("password")}
          />
        </>
      )}
    </PasswordForm>
  );
}

/** The page of an invitation or a reset. Opening it does not use the link up. */
export function SetPassword({ token, onSignedIn }: { token: string; onSignedIn: () => unknown }) {
  const link = useQuery({
    queryKey: ["password-link", token],
    queryFn: () => unwrap(api.POST(`${PATH}/link`, { body: { token } })),
    staleTime: Number.POSITIVE_INFINITY,
    retry: false,
  });
  if (link.error) return <InvalidLink error={link.error} />;
  if (!link.data) return <span aria-busy="true">Checking the link…</span>;
  return (
    <PasswordForm
      label="Set password and sign in"
      submit={({ password, code }) =>
        unwrap(api.POST(`${PATH}/set`, { body: { token, password, code } })).then(onSignedIn)
      }
    >
      {(errorAt) => (
        <>
          <TextInput {...EMAIL} value={link.data.email} readOnly />
          <PasswordInput {...NEW_PASSWORD} autoFocus error={errorAt("password")} />
        </>
      )}
    </PasswordForm>
  );
}

export function ChangePassword({ email, onChanged }: { email: string; onChanged: () => unknown }) {
  return (
    <PasswordForm
      label="Change password"
      submit={({ current_password, password }) =>
        unwrap(api.POST(`${PATH}/change`, { body: { current_password, password } })).then(onChanged)
      }
    >
      {(errorAt) => (
        <>
          <TextInput {...EMAIL} value={email} readOnly />
          <PasswordInput {...CURRENT_PASSWORD} data-autofocus error={errorAt("current_password")} />
          <PasswordInput {...NEW_PASSWORD} error={errorAt("password")} />
        </>
      )}
    </PasswordForm>
  );
}
