import { Button } from "@mantine/core";
import { useQueryClient } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { useLocation, useNavigate } from "react-router";
import { features, SIGN_IN_METHOD_KEY } from "../api/session";
import { Logo } from "../components/Logo";
import { hasDraft } from "../forms/drafts";
import { BASE, SIGN_IN_PATH } from "../lib/base";
import { useTitle } from "../lib/useTitle";
import { JoinTeam } from "../signIn/JoinTeam";
import { KeySignIn } from "../signIn/KeySignIn";
import { PasswordSignIn, SetPassword } from "../signIn/passwordForms";
import { SingleSignOn } from "../signIn/SingleSignOn";

export default function SignIn() {
  const client = useQueryClient();
  const navigate = useNavigate();
  // The token stays in the address until it is used, so that a mail app can pass it to a browser.
  const [, kind, token] = /^#(link|join)=(.+)$/.exec(useLocation().hash) ?? [];
  const [key] = useState(() => /^#key=(.+)$/.exec(window.location.hash)?.[1]);
  const [withKey, setWithKey] = useState(
    () => !features.has("passwords") || !!key || localStorage.getItem(SIGN_IN_METHOD_KEY) === "key",
  );
  // The session is fetched once on page load, so a second update means that it has ended.
  const [ended] = useState(() => (client.getQueryState(["session"])?.dataUpdateCount ?? 0) > 1);
  useTitle(kind === "link" ? "Set your password" : "Sign in");

  async function onSignedIn() {
    if (token) return window.location.replace(`${BASE}/`);
    await client.resetQueries();
    // Other URLs already point to the page that the user wanted.
    if (window.location.pathname === SIGN_IN_PATH) void navigate("/", { replace: true });
  }

  useEffect(() => {
    // Remove the key from the browser history and the address bar.
    if (key) window.history.replaceState(null, "", window.location.pathname);
  }, [key]);

  useEffect(() => {
    if (!features.has("session")) void navigate("/", { replace: true });
  }, [navigate]);

  return (
    <main className="sign-in">
      <div style={{ display: "flex", alignItems: "center", gap: 12, marginBottom: 20 }}>
        <Logo size={34} />
        <h1 style={{ margin: 0, fontSize: "1.375rem", letterSpacing: "-0.02em" }}>Tocsin</h1>
      </div>
      {!token && (ended || hasDraft()) && (
        <div className="note warn" role="status" style={{ marginBottom: 14 }}>
          {ended ? "Your session has ended. Sign in again to continue." : "Sign in to continue."}
          {hasDraft() && " Your unsaved changes are kept as a draft."}
        </div>
      )}
      <div className="panel" style={{ padding: 20 }}>
        {!token && features.has("sso") && <SingleSignOn />}
        {token && kind === "join" ? (
          <JoinTeam token={token} />
        ) : token ? (
          <SetPassword token={token} onSignedIn={onSignedIn} />
        ) : withKey ? (
          <KeySignIn given={key && decodeURIComponent(key)} onSignedIn={onSignedIn} />
        ) : (
          <PasswordSignIn onSignedIn={onSignedIn} />
        )}
      </div>
      {!token && features.has("passwords") && (
        <Button variant="default" size="sm" fullWidth mt={12} onClick={() => setWithKey(!withKey)}>
          {withKey ? "Use email and password" : "Use an API key"}
        </Button>
      )}
    </main>
  );
}
