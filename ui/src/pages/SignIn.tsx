import { Button, PasswordInput } from "@mantine/core";
import { useQueryClient } from "@tanstack/react-query";
import { type FormEvent, useEffect, useRef, useState } from "react";
import { useNavigate } from "react-router";
import { fetchJson } from "../api/client";
import { ApiError, messageOf } from "../api/problem";
import { features } from "../api/session";
import { Logo } from "../components/Logo";
import { SingleSignOn } from "../components/SingleSignOn";
import { hasDraft } from "../forms/drafts";
import { SIGN_IN_PATH } from "../lib/base";
import { useTitle } from "../lib/useTitle";

export default function SignIn() {
  useTitle("Sign in");
  const client = useQueryClient();
  const navigate = useNavigate();
  const [key, setKey] = useState("");
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<string | null>(null);
  // The session is fetched once on page load, so a second update means that it has ended.
  const [ended] = useState(() => (client.getQueryState(["session"])?.dataUpdateCount ?? 0) > 1);
  const tried = useRef(false);

  async function signIn(given: string) {
    setBusy(true);
    setError(null);
    try {
      await fetchJson("POST", "/api/v1/session", { key: given.trim() });
      await client.resetQueries();
      // Other URLs already point to the page that the user wanted.
      if (window.location.pathname === SIGN_IN_PATH) void navigate("/", { replace: true });
    } catch (problem) {
      const refused = problem instanceof ApiError && problem.status === 401;
      setError(
        refused
          ? "This key is not valid. It may be mistyped, expired or revoked."
          : messageOf(problem),
      );
    } finally {
      setBusy(false);
    }
  }

  // biome-ignore lint/correctness/useExhaustiveDependencies: runs once, to read a key from the URL
  useEffect(() => {
    const found = /^#key=(.+)$/.exec(window.location.hash)?.[1];
    if (!found || tried.current) return;
    tried.current = true;
    // Remove the key from the browser history and the address bar.
    window.history.replaceState(null, "", window.location.pathname);
    void signIn(decodeURIComponent(found));
  }, []);

  useEffect(() => {
    if (!features.has("session")) void navigate("/", { replace: true });
  }, [navigate]);

  return (
    <main className="sign-in">
      <div style={{ display: "flex", alignItems: "center", gap: 12, marginBottom: 20 }}>
        <Logo size={34} />
        <h1 style={{ margin: 0, fontSize: "1.375rem", letterSpacing: "-0.02em" }}>Tocsin</h1>
      </div>
      {(ended || hasDraft()) && (
        <div className="note warn" role="status" style={{ marginBottom: 14 }}>
          {ended ? "Your session has ended. Sign in again to continue." : "Sign in to continue."}
          {hasDraft() && " Your unsaved changes are kept as a draft."}
        </div>
      )}
      <form
        className="panel"
        style={{ padding: 20 }}
        onSubmit={(event: FormEvent) => {
          event.preventDefault();
          void signIn(key);
        }}
      >
        {features.has("sso") && <SingleSignOn />}
        <PasswordInput
          label="API key"
          description="The first admin key is printed when the server first starts."
          placeholder="tcs_…"
          autoComplete="current-password"
          autoFocus={!features.has("sso")}
          value={key}
          error={error}
          onChange={(event) => setKey(event.currentTarget.value)}
        />
        <Button type="submit" fullWidth mt={14} size="sm" loading={busy} disabled={!key.trim()}>
          Sign in
        </Button>
      </form>
    </main>
  );
}
