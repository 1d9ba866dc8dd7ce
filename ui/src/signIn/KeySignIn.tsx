import { Button, PasswordInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useEffect, useRef, useState } from "react";
import { api, unwrap } from "../api/client";
import { ApiError, messageOf } from "../api/problem";
import { features } from "../api/session";
import { accountOffer } from "../people/offer";

/** Signs in with an API key, which may come from the link that the first start prints. */
export function KeySignIn({ given, onSignedIn }: { given?: string; onSignedIn: () => unknown }) {
  const [key, setKey] = useState("");
  const tried = useRef(false);
  const { mutate, error, isPending } = useMutation({
    mutationFn: (text: string) =>
      unwrap(api.POST("/api/v1/session", { body: { key: text.trim() } })),
    onSuccess: (session) => {
      accountOffer.open(session);
      return onSignedIn();
    },
  });
  useEffect(() => {
    if (!given || tried.current) return;
    tried.current = true;
    mutate(given);
  }, [given, mutate]);
  const refused = error instanceof ApiError && error.status === 401;
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        mutate(key);
      }}
    >
      <PasswordInput
        label="API key"
        description={
          <>
            The first admin key is printed when the server first starts. If yours has expired or is
            lost, run <code>tocsin keys recover</code> on the server.
          </>
        }
        placeholder="tcs_…"
        autoComplete="current-password"
        autoFocus={!features.has("sso")}
        value={key}
        error={
          refused
            ? "This key is not valid. It may be mistyped, expired or revoked."
            : error && messageOf(error)
        }
        onChange={(event) => setKey(event.currentTarget.value)}
      />
      <Button type="submit" fullWidth mt={14} size="sm" loading={isPending} disabled={!key.trim()}>
        Sign in
      </Button>
    </form>
  );
}
