import { Button, Checkbox, Stack, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "../api/client";
import type { KeyOut, PersonOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { count } from "../lib/text";

const namesOf = (keys: readonly KeyOut[]) => keys.map((key) => key.name).join(", ");

/** Confirms a removal, and offers to revoke the keys that the person made. */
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
      unwrap(
        api.DELETE("/api/v1/people/{ref}", { params: { path, query: { revoke_keys: revoke } } }),
      ),
    onSuccess: ({ keys }) => {
      notifications.show({
        title: `${person.name} removed`,
        message: keys.length > 0 && `These keys stay valid: ${namesOf(keys)}.`,
        autoClose: keys.length > 0 ? false : undefined,
      });
      onRemoved();
    },
  });
  const keys = details.data?.keys ?? [];
  const error = remove.error ?? details.error;
  return (
    <Stack gap={12}>
      <Text size="sm">
        They are signed out on every device.{" "}
        {person.sign_in === "sso"
          ? "Disable them at your identity provider first, or they can sign in again."
          : "Their password and any links that they made stop working."}
      </Text>
      {keys.length > 0 && (
        <Checkbox
          label={`Also revoke ${count(keys.length, "key")} that they made: ${namesOf(keys)}`}
          description="They may have copies. Programs that use a revoked key stop working."
          checked={revoke}
          onChange={(event) => setRevoke(event.currentTarget.checked)}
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
