import { Button, PasswordInput, Stack, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { renderSVG } from "uqr";
import { api, requestContext, unwrap } from "../api/client";
import type { NewAppOut, SecondFactorOut } from "../api/schema";
import { type SessionOut, signOut } from "../api/session";
import { Code } from "../components/Code";
import { ErrorNote } from "../components/ErrorNote";
import { BASE } from "../lib/base";
import { useTitle } from "../lib/useTitle";
import { CODE, CURRENT_PASSWORD, PasswordForm } from "./passwordForms";
import { SECOND_FACTOR_HASH } from "./useSecondFactorPage";

const PATH = "/api/v1/session/second-factor";
const SECONDARY = { variant: "default", size: "sm", fullWidth: true } as const;

/** Somebody who had to enrol continues to the page that they wanted. */
function leave() {
  if (location.hash === SECOND_FACTOR_HASH) location.replace(`${BASE}/`);
  else location.reload();
}

/** Adds, replaces or removes the account's authenticator app. */
export default function SecondFactorPage({ session }: { session: SessionOut }) {
  useTitle("Second factor");
  requestContext.csrf = session.csrf_token ?? null;
  const state = useQuery({ queryKey: ["second-factor"], queryFn: () => unwrap(api.GET(PATH)) });
  const [app, setApp] = useState<NewAppOut>();
  const [codes, setCodes] = useState<string[]>();
  const [exitLabel, exit] = app
    ? ["Start again", () => setApp(undefined)]
    : session.user?.must_enrol
      ? ["Sign out", () => void signOut(session)]
      : ["Back", leave];
  return (
    <main className="sign-in">
      <h1 style={{ fontSize: "1.375rem" }}>Second factor</h1>
      <Stack className="panel" gap={12} p={20} mb={12}>
        {codes ? (
          <RecoveryCodes codes={codes} />
        ) : app ? (
          <ConfirmApp app={app} onConfirmed={setCodes} />
        ) : state.data ? (
          <ChooseChange state={state.data} onStarted={setApp} />
        ) : state.error ? (
          <ErrorNote error={state.error} retry={() => void state.refetch()} />
        ) : (
          <span aria-busy="true">Loading…</span>
        )}
      </Stack>
      {!codes && (
        <Button {...SECONDARY} onClick={exit}>
          {exitLabel}
        </Button>
      )}
    </main>
  );
}

function ChooseChange({
  state,
  onStarted,
}: {
  state: SecondFactorOut;
  onStarted: (app: NewAppOut) => void;
}) {
  const [removing, setRemoving] = useState(false);
  return (
    <>
      <div>
        {state.required && "This server requires a second factor. "}
        {state.enabled
          ? `You have an authenticator app. Recovery codes left: ${state.recovery_codes_left}. Replacing the app gives you new ones.`
          : "With an authenticator app on your phone, signing in takes your password and a code."}
      </div>
      <PasswordForm
        label={`${removing ? "Remove" : state.enabled ? "Replace" : "Add"} authenticator app`}
        needsCode={state.enabled}
        submit={({ current_password, code }) => {
          const body = { current_password, code };
          return removing
            ? unwrap(api.POST(`${PATH}/remove`, { body })).then(leave)
            : unwrap(api.POST(`${PATH}/start`, { body })).then(onStarted);
        }}
      >
        {(errorAt) => <PasswordInput {...CURRENT_PASSWORD} error={errorAt("current_password")} />}
      </PasswordForm>
      {state.enabled && !state.required && (
        <Button {...SECONDARY} onClick={() => setRemoving(!removing)}>
          {removing ? "Replace it instead" : "Remove it instead"}
        </Button>
      )}
    </>
  );
}

function ConfirmApp({
  app,
  onConfirmed,
}: {
  app: NewAppOut;
  onConfirmed: (codes: string[]) => void;
}) {
  const image = `data:image/svg+xml,${encodeURIComponent(renderSVG(app.url, { border: 4 }))}`;
  return (
    <>
      <div>Scan this with your authenticator app, or give it the secret below.</div>
      <img src={image} alt="QR code" width={200} height={200} style={{ alignSelf: "center" }} />
      <Button {...SECONDARY} component="a" href={app.url}>
        Open the app on this device
      </Button>
      <Code text={app.secret} wrap label="Secret" />
      <PasswordForm
        label="Confirm"
        submit={async ({ code }) => {
          const body = { token: app.token, code };
          onConfirmed((await unwrap(api.POST(`${PATH}/confirm`, { body }))).recovery_codes);
        }}
      >
        {(errorAt) => (
          <TextInput
            {...CODE}
            description="The six digits that the app now shows."
            inputMode="numeric"
            error={errorAt("code")}
          />
        )}
      </PasswordForm>
    </>
  );
}

function RecoveryCodes({ codes }: { codes: string[] }) {
  return (
    <>
      <div role="status">
        The app is added, and your other devices are signed out. Keep these recovery codes away from
        your phone. Each stands in for the app once, and they will not be shown again.
      </div>
      <Code text={codes.join("\n")} label="Recovery codes" />
      <Button size="sm" onClick={leave}>
        I have saved them
      </Button>
    </>
  );
}
