import { Button, Stack, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { describeRoles } from "../access/roles";
import { api, requestContext, unwrap } from "../api/client";
import { useSessionQuery } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { DEFAULT_NAMESPACE, isNamespace, switchNamespace } from "../lib/namespace";
import { InvalidLink } from "./InvalidLink";
import { PasswordSignIn } from "./passwordForms";

/** Accepts a membership link, after a sign-in if necessary. */
export function JoinTeam({ token }: { token: string }) {
  const { data: session, refetch } = useSessionQuery();
  const link = useQuery({
    queryKey: ["membership-link", token],
    queryFn: () => unwrap(api.POST("/api/v1/session/memberships/link", { body: { token } })),
    staleTime: Number.POSITIVE_INFINITY,
    retry: false,
  });
  const join = useMutation({
    mutationFn: () => {
      requestContext.csrf = session?.csrf_token ?? null;
      return unwrap(api.POST("/api/v1/session/memberships", { body: { token } }));
    },
    onSuccess: ({ roles }) =>
      switchNamespace(Object.keys(roles).find(isNamespace) ?? DEFAULT_NAMESPACE),
  });
  if (link.error) return <InvalidLink error={link.error} />;
  if (!link.data) return <span aria-busy="true">Checking the link…</span>;
  return (
    <Stack gap={12}>
      <Text size="sm" className="wrap">
        This link adds your account to a team, as <b>{describeRoles(link.data.memberships)}</b>.
      </Text>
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
