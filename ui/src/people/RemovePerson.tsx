import { Button, Stack, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "../api/client";
import type { PersonOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { HeldCredentials, notifyOfRemoval } from "./HeldCredentials";

/** Confirms a removal, and offers to revoke the credentials that the person holds. */
export function RemovePerson({ person, onRemoved }: { person: PersonOut; onRemoved: () => void }) {
  const path = { ref: person.id };
  const [revoke, setRevoke] = useState(false);
  const details = useQuery({
    queryKey: ["person", person.id],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/people/{ref}", { params: { path }, signal })),
    gcTime: 0,
  });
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
      <Text size="sm">
        {person.sign_in === "sso"
          ? "They are signed out. Disable them at your identity provider first, or they can sign in again."
          : person.manageable
            ? "They are signed out. Their password and any links that they made stop working."
            : `They lose access to ${Object.keys(person.roles).join(", ")}. Their account stays, because they are also in another team.`}
      </Text>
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
