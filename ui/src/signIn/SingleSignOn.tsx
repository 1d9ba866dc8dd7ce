import { Button, Divider, Text } from "@mantine/core";
import { useEffect, useState } from "react";
import { api, unwrap } from "../api/client";
import { messageOf } from "../api/problem";
import { BASE, SIGN_IN_PATH } from "../lib/base";

const PATH = "/api/v1/session/oidc";
const RETURN_TO = "tocsin.return-to";

async function begin() {
  const { url } = await unwrap(api.POST(PATH));
  if (location.pathname !== SIGN_IN_PATH) sessionStorage.setItem(RETURN_TO, location.href);
  location.assign(url);
}

async function complete(query: URLSearchParams) {
  const body = { code: query.get("code") ?? "", state: query.get("state") ?? "" };
  await unwrap(api.POST(`${PATH}/callback`, { body }));
  const target = sessionStorage.getItem(RETURN_TO) ?? `${BASE}/`;
  sessionStorage.removeItem(RETURN_TO);
  location.replace(target);
}

/** Sends the browser to the OpenID provider, and handles the redirect back to /sign-in. */
export function SingleSignOn() {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<string | null>(null);

  function track(step: Promise<void>) {
    setBusy(true);
    setError(null);
    step.catch((problem) => setError(messageOf(problem))).finally(() => setBusy(false));
  }

  // biome-ignore lint/correctness/useExhaustiveDependencies: once, after the provider's redirect
  useEffect(() => {
    const query = new URLSearchParams(location.search);
    if (location.pathname !== SIGN_IN_PATH || !query.has("state")) return;
    history.replaceState(null, "", location.pathname);
    // Anyone can write such a link, so only the error code is shown.
    const code = /^[a-z_]{1,40}$/.exec(query.get("error") ?? "")?.[0] ?? "unknown error";
    if (query.has("code")) track(complete(query));
    else setError(`The provider rejected the sign-in (${code}).`);
  }, []);

  return (
    <>
      <Button fullWidth size="sm" autoFocus loading={busy} onClick={() => track(begin())}>
        Continue with single sign-on
      </Button>
      {error && (
        <Text role="alert" size="sm" mt={10} c="var(--bad)" style={{ overflowWrap: "anywhere" }}>
          {error}
        </Text>
      )}
      <Divider my={18} />
    </>
  );
}
