import { Button, Checkbox, Stack, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "../api/client";
import type { PersonOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { HeldCredentials, notifyOfRemoval } from "./HeldCredentials";

function usePreview(ref: string) {
  return useQuery({
    queryKey: ["person", ref],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/people/{ref}", { params: { path: { ref } }, signal })),
    gcTime: 0,
  });
}

function describeRemoval({ roles, manageable, sign_in }: PersonOut): string {
  const namespaces = Object.keys(roles).join(", ");
  if (!namespaces) return "They have no role in your namespaces.";
  if (sign_in === "sso") {
    const effect = manageable
      ? "They are signed out."
      : `They lose their role in ${namespaces}, and keep their others.`;
    return `${effect} Change their access at your identity provider first, or their next sign-in restores it.`;
  }
  return manageable
    ? "They are signed out. Their password and any links that they made stop working."
    : `They lose access to ${namespaces}. Their account stays, because they are also in another team.`;
}

/** Confirms a removal, and offers to revoke the credentials that the person holds. */
export function RemovePerson({ person, onRemoved }: { person: PersonOut; onRemoved: () => void }) {
  const [revoke, setRevoke] = useState(false);
  const [removeBoth, setRemoveBoth] = useState(true);
  const other = usePreview(person.id).data?.other_sign_in;
  // An address names both an account and single sign-on, and an id only one of them.
  const path = { ref: (removeBoth && other?.email) || person.id };
  const details = usePreview(path.ref);
  const remove = useMutation({
    mutationFn: () =>
      unwrap(api.DELETE("/api/v1/people/{ref}", { params: { path, query: { revoke } } })),
    onSuccess: ({ credentials }) => {
      notifyOfRemoval(person.name, credentials);
      onRemoved();
    },
  });
  const error = remove.error ?? details.error;
  return (
    <Stack gap={12}>
      <Text size="sm">{describeRemoval(person)}</Text>
      {other && (
        <Checkbox
          label={`Also remove their ${other.sign_in === "sso" ? "single sign-on" : "account with a password"}`}
          description={describeRemoval(other)}
          checked={removeBoth}
          onChange={(event) => setRemoveBoth(event.currentTarget.checked)}
        />
      )}
      {details.data && (
        <HeldCredentials
          credentials={details.data.credentials}
          revoke={revoke}
          onChange={setRevoke}
        />
      )}
      {error && <ErrorNote error={error} />}
      <Button
        color="red.8"
        size="sm"
        disabled={!details.data}
        loading={remove.isPending}
        onClick={() => remove.mutate()}
      >
        Remove
      </Button>
    </Stack>
  );
}
