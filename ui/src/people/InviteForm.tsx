import { Button, NativeSelect, Stack, TagsInput, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { ROLE_HELP } from "../access/roles";
import { api, unwrap } from "../api/client";
import { ApiError, isMissing } from "../api/problem";
import type { PersonWithLinkOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { errorsAt } from "../lib/fields";
import type { Role } from "../lib/permissions";
import { LimitFields, limitsToSend, NO_LIMITS } from "./LimitFields";

export type NewLink = Pick<PersonWithLinkOut, "name" | "link" | "link_expires_at">;

/** Invites somebody. If they have an account already, the link adds a membership to it. */
export function InviteForm({ onSaved }: { onSaved: (link: NewLink) => void }) {
  const session = useSession();
  const [email, setEmail] = useState("");
  const [role, setRole] = useState<Role>("operator");
  const [namespaces, setNamespaces] = useState([session.namespace]);
  const [limits, setLimits] = useState(NO_LIMITS);
  const save = useMutation({
    mutationFn: async (): Promise<NewLink> => {
      const body = { role, namespaces, ...limitsToSend(role, limits) };
      try {
        return await unwrap(api.POST("/api/v1/people", { body: { email, ...body } }));
      } catch (error) {
        if (!(error instanceof ApiError && error.code === "person_exists")) throw error;
        const params = { path: { ref: email } };
        // Somebody of another team is not visible here, and gets a membership.
        const person = await unwrap(api.GET("/api/v1/people/{ref}", { params })).catch((failure) =>
          isMissing(failure) ? null : Promise.reject(failure),
        );
        if (person?.manageable && person.status !== "active") {
          throw new Error(
            `${person.name} was invited already, and has not set a password. In their row, choose New link, or Change role.`,
          );
        }
        const offer = await unwrap(api.POST("/api/v1/people/{ref}/memberships", { params, body }));
        return { name: email, ...offer };
      }
    },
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
        <LimitFields role={role} value={limits} onChange={setLimits} />
        {save.error && !emailError && !namespaceError && <ErrorNote error={save.error} />}
        <Button type="submit" size="sm" loading={save.isPending}>
          Create link
        </Button>
      </Stack>
    </form>
  );
}
