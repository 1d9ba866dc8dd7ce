import { Button } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { api, RETRY_429, unwrap } from "../api/client";
import { secretsQuery } from "../api/queries";
import { ErrorNote } from "../components/ErrorNote";

/** Stores a pasted value as a new secret, and passes its reference to `onStored`. */
export function StoreAsSecret({
  value,
  nameHint,
  onStored,
}: {
  value: string;
  /** The secret is named after this text, with a number if that name is taken. */
  nameHint: string;
  onStored: (reference: string) => void;
}) {
  const client = useQueryClient();
  const store = useMutation({
    mutationFn: async () => {
      const { items } = await client.fetchQuery({ ...secretsQuery(), staleTime: 0 });
      const base = nameHint
        .toUpperCase()
        .replace(/\W+/g, "_")
        .slice(-50)
        .replace(/^[^A-Z]+/, "");
      let name = base;
      for (let number = 2; items.some((secret) => secret.name === name); number += 1)
        name = `${base}_${number}`;
      await unwrap(
        api.PUT("/api/v1/secrets/{name}", {
          ...RETRY_429,
          params: { path: { name } },
          body: { value: value.trim() },
        }),
      );
      onStored(`{{ secret.${name} }}`);
    },
    onSettled: () => client.invalidateQueries({ queryKey: secretsQuery().queryKey }),
  });
  return (
    <div className="grid" style={{ gap: 6, marginTop: 6, justifyItems: "start" }}>
      <Button
        variant="default"
        size="compact-xs"
        loading={store.isPending}
        onClick={() => store.mutate()}
      >
        Store as a secret
      </Button>
      {store.error && <ErrorNote error={store.error} />}
    </div>
  );
}
