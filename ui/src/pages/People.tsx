import { Button, Group, Modal } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { OneTimeSecretDialog } from "../access/OneTimeSecretDialog";
import { describeRoles } from "../access/roles";
import { UserSessions } from "../access/UserSessions";
import { api, unwrap } from "../api/client";
import type { PersonOut } from "../api/schema";
import { features, useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { ALL_TAGS } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";
import { confirmSecondFactorReset } from "../people/confirmSecondFactorReset";
import { InviteForm, type NewLink } from "../people/InviteForm";
import { RemovePerson } from "../people/RemovePerson";
import { RolesForm } from "../people/RolesForm";

const PASSWORDS_OFF = features.has("passwords") ? null : "Passwords are off on this server";
const LOOPBACK = /^https?:\/\/(127\.|localhost[:/]|\[::1\])/;
const ROW_BUTTON = { variant: "subtle", color: "gray", size: "compact-xs" } as const;

export default function People() {
  useTitle("People");
  const client = useQueryClient();
  const { refusal, allNamespaces } = useSession();
  const people = useQuery({
    queryKey: ["people"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/people", { signal })),
    refetchInterval: 10_000,
  });
  const [params, change] = useUrlState();
  const [editing, setEditing] = useState<PersonOut>();
  const [removing, setRemoving] = useState<PersonOut>();
  const [linked, setLinked] = useState<NewLink>();

  function onChanged(link?: NewLink) {
    change({ new: null });
    setEditing(undefined);
    setRemoving(undefined);
    setLinked(link);
    for (const key of ["people", "user-sessions", "keys", "session"]) {
      void client.invalidateQueries({ queryKey: [key] });
    }
  }
  const reset = useMutation({
    mutationFn: (ref: string) =>
      unwrap(api.POST("/api/v1/people/{ref}/reset", { params: { path: { ref } } })),
    onSuccess: onChanged,
    onError: (error) => showFailure("Action failed", error),
  });

  function actionsFor(person: PersonOut) {
    const isAccount = person.sign_in === "password";
    const lacking = person.manageable ? null : "They have rights that you lack";
    return (
      <>
        {isAccount && (
          <>
            <Button {...ROW_BUTTON} onClick={() => setEditing(person)}>
              Change role
            </Button>
            <Guarded reason={lacking}>
              {(disabled) => (
                <Button {...ROW_BUTTON} disabled={disabled} onClick={() => reset.mutate(person.id)}>
                  {person.status === "active" ? "Reset password" : "New link"}
                </Button>
              )}
            </Guarded>
          </>
        )}
        {person.second_factor && (
          <Guarded reason={lacking}>
            {(disabled) => (
              <Button
                {...ROW_BUTTON}
                disabled={disabled}
                onClick={() => confirmSecondFactorReset(person, onChanged)}
              >
                Reset second factor
              </Button>
            )}
          </Guarded>
        )}
        <Button {...ROW_BUTTON} c="var(--bad)" onClick={() => setRemoving(person)}>
          Remove
        </Button>
      </>
    );
  }

  return (
    <>
      <div className="page-head">
        <h1>People</h1>
        <div className="actions">
          <Guarded reason={refusal("admin", ALL_TAGS) ?? PASSWORDS_OFF}>
            {(disabled) => (
              <Button
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
                onClick={() => change({ new: "1" })}
              >
                Invite
              </Button>
            )}
          </Guarded>
        </div>
      </div>
      {people.error ? (
        <ErrorNote error={people.error} retry={() => void people.refetch()} />
      ) : people.data?.items.length === 0 ? (
        <div className="note">
          {PASSWORDS_OFF
            ? "People appear here once they have signed in through single sign-on."
            : "Nobody has an account yet. Invite yourself and your colleagues to sign in with a password."}
        </div>
      ) : (
        <ScrollX panel label="People">
          {!people.data ? (
            <SkeletonLines />
          ) : (
            <table className="table stacked">
              <thead>
                <tr>
                  <th>Person</th>
                  <th>Role</th>
                  <th>Sign-in</th>
                  <th>Last sign-in</th>
                  <th>
                    <span className="sr-only">Actions</span>
                  </th>
                </tr>
              </thead>
              <tbody>
                {people.data.items.map((person) => (
                  <tr key={person.id}>
                    <PersonCells person={person} />
                    <td className="right">
                      <Group gap={4} justify="flex-end">
                        {actionsFor(person)}
                      </Group>
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )}
        </ScrollX>
      )}
      {allNamespaces && <UserSessions />}
      <Modal
        opened={params.has("new")}
        onClose={() => change({ new: null })}
        title="Invite a person"
      >
        <InviteForm onSaved={onChanged} />
      </Modal>
      {editing && (
        <Modal opened onClose={() => setEditing(undefined)} title={editing.name}>
          <RolesForm account={editing} onSaved={onChanged} />
        </Modal>
      )}
      {removing && (
        <Modal opened onClose={() => setRemoving(undefined)} title={`Remove ${removing.name}?`}>
          <RemovePerson person={removing} onRemoved={onChanged} />
        </Modal>
      )}
      <OneTimeSecretDialog
        title={`Link for ${linked?.name ?? ""}`}
        label="Link to send"
        secret={linked?.link}
        onClose={() => setLinked(undefined)}
      >
        {linked?.link.includes("#join=")
          ? "They have an account already, and join when they open this link while signed in."
          : "Send this link privately: whoever opens it sets the password."}{" "}
        It works once, expires <RelTime at={linked?.link_expires_at ?? null} />, and will not be
        shown again.
        {LOOPBACK.test(linked?.link ?? "") &&
          " It opens only on this machine; for other devices, start the server with --host and --public-url."}
      </OneTimeSecretDialog>
    </>
  );
}

function PersonCells({ person }: { person: PersonOut }) {
  return (
    <>
      <td style={{ overflowWrap: "anywhere" }}>
        <span style={{ fontWeight: 550 }}>{person.name}</span>
        <div className="dim">
          {person.invited_by
            ? `Invited by ${person.invited_by}`
            : person.email !== person.name && person.email}
        </div>
      </td>
      <td data-label="Role">{describeRoles(person.memberships) || "None"}</td>
      <td data-label="Sign-in">
        {person.sign_in === "sso" ? (
          "Single sign-on"
        ) : person.status === "active" ? (
          person.second_factor ? (
            "Password and app"
          ) : (
            "Password"
          )
        ) : person.status === "invited" ? (
          <span>
            Invitation expires <RelTime at={person.link_expires_at} />
          </span>
        ) : (
          <span className="tone-bad">Invitation expired</span>
        )}
      </td>
      <td data-label="Last sign-in">
        <RelTime at={person.signed_in_at} none="never" />
      </td>
    </>
  );
}
