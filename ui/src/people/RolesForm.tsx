import { Button, NativeSelect, Stack, TagsInput } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { ROLE_HELP } from "../access/roles";
import { api, unwrap } from "../api/client";
import type { PersonOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import type { Role } from "../lib/permissions";
import { HeldCredentials } from "./HeldCredentials";
import { LimitFields, type Limits, limitsIn, limitsToSend } from "./LimitFields";

/** Changes an account's role in each of the admin's namespaces. */
export function RolesForm({ account, onSaved }: { account: PersonOut; onSaved: () => void }) {
  const session = useSession();
  const [held, setHeld] = useState<Record<string, Role>>(account.roles);
  const [revoke, setRevoke] = useState(false);
  const [edited, setEdited] = useState<Record<string, Limits>>({});
  const limitsOf = (name: string) => edited[name] ?? limitsIn(account.memberships, name);
  const changes = Object.keys({ ...account.roles, ...held })
    .filter((name) => held[name] !== account.roles[name] || name in edited)
    .map((name) => [name, held[name] ?? null] as const);
  const limits = changes.flatMap(([name, role]) =>
    role ? [[name, limitsToSend(role, limitsOf(name))] as const] : [],
  );
  const send = (query: { dry_run?: boolean; revoke?: boolean }) =>
    unwrap(
      api.PATCH("/api/v1/people/{ref}", {
        params: { path: { ref: account.id }, query },
        body: { roles: Object.fromEntries(changes), limits: Object.fromEntries(limits) },
      }),
    );
  const preview = useQuery({
    queryKey: ["person", account.id, changes, limits],
    queryFn: () => send({ dry_run: true }),
    enabled: changes.length > 0,
    gcTime: 0,
  });
  const save = useMutation({ mutationFn: () => send({ revoke }), onSuccess: () => onSaved() });
  const error = preview.error ?? save.error;
  return (
    <Stack gap={12}>
      <TagsInput
        label="Namespaces"
        description="Use * for all."
        acceptValueOnBlur
        data={[...session.namespaces, ...(session.allNamespaces ? ["*"] : [])]}
        value={Object.keys(held)}
        onChange={(names) =>
          setHeld(Object.fromEntries(names.map((name) => [name, held[name] ?? "viewer"])))
        }
      />
      {Object.entries(held).map(([name, role]) => (
        <Stack key={name} gap={12} role="group" aria-label={`Membership in ${name}`}>
          <NativeSelect
            label={`Role in ${name === "*" ? "all namespaces" : name}`}
            description={ROLE_HELP[role]}
            data={Object.keys(ROLE_HELP)}
            value={role}
            onChange={(event) => setHeld({ ...held, [name]: event.currentTarget.value as Role })}
          />
          <LimitFields
            role={role}
            value={limitsOf(name)}
            onChange={(value) => setEdited({ ...edited, [name]: value })}
          />
        </Stack>
      ))}
      {preview.data?.credentials && (
        <HeldCredentials
          credentials={preview.data.credentials}
          revoke={revoke}
          onChange={setRevoke}
        />
      )}
      {error && <ErrorNote error={error} />}
      <Button
        size="sm"
        disabled={!preview.data}
        loading={save.isPending}
        onClick={() => save.mutate()}
      >
        Save
      </Button>
    </Stack>
  );
}
