import { Button, Stack, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { api, requestContext, unwrap } from "../api/client";
import { useSessionQuery } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { DEFAULT_NAMESPACE, isNamespace, switchNamespace } from "../lib/namespace";
import { PasswordSignIn } from "./passwordForms";

/** Accepts a membership link, after a sign-in if necessary. */
export function JoinTeam({ token }: { token: string }) {
  const { data: session, refetch } = useSessionQuery();
  const join = useMutation({
    mutationFn: () => {
      requestContext.csrf = session?.csrf_token ?? null;
      return unwrap(api.POST("/api/v1/session/memberships", { body: { token } }));
    },
    onSuccess: ({ roles }) =>
      switchNamespace(Object.keys(roles).find(isNamespace) ?? DEFAULT_NAMESPACE),
  });
  return (
    <Stack gap={12}>
      <Text size="sm">This link adds your account to a team.</Text>
      {join.error && <ErrorNote error={join.error} />}
      {session?.user?.sign_in === "password" ? (
        <Button size="sm" loading={join.isPending} onClick={() => join.mutate()}>
          Join as {session.user.name}
        </Button>
      ) : (
        <PasswordSignIn onSignedIn={async () => void (await refetch())} />
      )}
    </Stack>
  );
}
