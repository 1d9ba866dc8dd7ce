import { Button, NativeSelect, Stack, TagsInput, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { ROLE_HELP } from "../access/roles";
import { api, unwrap } from "../api/client";
import { ApiError } from "../api/problem";
import type { PersonOut, PersonWithLinkOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { errorsAt } from "../lib/fields";
import type { Role } from "../lib/permissions";

/** Invites somebody, or changes the role of `account`. */
export function AccountForm({
  account,
  onSaved,
}: {
  account?: PersonOut;
  onSaved: (saved: PersonOut | PersonWithLinkOut) => void;
}) {
  const session = useSession();
  const [email, setEmail] = useState("");
  const [role, setRole] = useState<Role>(Object.values(account?.roles ?? {})[0] ?? "operator");
  const [namespaces, setNamespaces] = useState(
    account ? Object.keys(account.roles) : [session.namespace],
  );
  const save = useMutation({
    mutationFn: (): Promise<PersonOut> =>
      account
        ? unwrap(
            api.PATCH("/api/v1/people/{ref}", {
              params: { path: { ref: account.id } },
              body: { role, namespaces },
            }),
          )
        : unwrap(api.POST("/api/v1/people", { body: { email, role, namespaces } })),
    onSuccess: onSaved,
  });
  const errors = save.error instanceof ApiError ? save.error.fields : [];
  const [emailError, namespaceError] = [errorsAt(errors, "email"), errorsAt(errors, "namespaces")];
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      <Stack gap={12}>
        {!account && (
          <TextInput
            label="Email"
            description="Tocsin sends no email. You get a link to pass on."
            type="email"
            autoComplete="off"
            required
            data-autofocus
            value={email}
            error={emailError}
            onChange={(event) => setEmail(event.currentTarget.value)}
          />
        )}
        <NativeSelect
          label="Role"
          description={ROLE_HELP[role]}
          data={Object.keys(ROLE_HELP)}
          value={role}
          onChange={(event) => setRole(event.currentTarget.value as Role)}
        />
        <TagsInput
          label="Namespaces"
          description="The groups of jobs and monitors in which the role applies. Use * for all."
          acceptValueOnBlur
          data={[...session.namespaces, ...(session.allNamespaces ? ["*"] : [])]}
          value={namespaces}
          error={namespaceError}
          onChange={setNamespaces}
        />
        {save.error && !emailError && !namespaceError && <ErrorNote error={save.error} />}
        <Button type="submit" size="sm" loading={save.isPending}>
          {account ? "Save" : "Create link"}
        </Button>
      </Stack>
    </form>
  );
}
