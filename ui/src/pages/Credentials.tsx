import { Button, Modal, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { IconPlus } from "@tabler/icons-react";
import { useMutation, useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { CredentialForm } from "../credentials/CredentialForm";
import { TYPES } from "../credentials/fields";
import { credentialsQuery } from "../credentials/query";
import { ALL_TAGS } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";

const ROW_BUTTON = { variant: "subtle", color: "gray", size: "compact-xs" };

export default function Credentials() {
  useTitle("Credentials");
  const { data, error, refetch } = useQuery(credentialsQuery);
  const refused = useSession().refusal("define", ALL_TAGS);
  // In the URL, so that the dialog and its draft return after a reload or a new sign-in.
  const [params, change] = useUrlState();
  const editing = params.get("edit") ?? undefined;
  const close = () => change({ edit: null, new: null });
  const remove = useMutation({
    mutationFn: (name: string) =>
      unwrap(api.DELETE("/api/v1/credentials/{name}", { params: { path: { name } } })),
    onError: (failure) => showFailure("Could not delete", failure),
    onSettled: () => refetch(),
  });
  const confirmDelete = (name: string) =>
    modals.openConfirmModal({
      title: `Delete ${name}?`,
      children: <Text size="sm">Its secrets are kept.</Text>,
      labels: { confirm: "Delete", cancel: "Cancel" },
      confirmProps: { color: "red.8" },
      onConfirm: () => remove.mutate(name),
    });
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Credentials</h1>
          <div className="dim">
            Shared authentication for jobs. Each credential is sent only to its origins.
          </div>
        </div>
        <div className="actions">
          <Guarded reason={refused}>
            {(disabled) => (
              <Button
                disabled={disabled}
                onClick={() => change({ new: "1" })}
                leftSection={<IconPlus size={15} aria-hidden="true" />}
              >
                New credential
              </Button>
            )}
          </Guarded>
        </div>
      </div>
      {error ? (
        <ErrorNote error={error} retry={() => void refetch()} />
      ) : (
        <ScrollX panel label="Credentials">
          {!data ? (
            <SkeletonLines />
          ) : data.items.length === 0 ? (
            <div className="blank">
              No credentials yet. Add one for OAuth2, Google, AWS, a client certificate or a private
              CA.
            </div>
          ) : (
            <table className="table stacked">
              <thead>
                <tr>
                  <th>Name</th>
                  <th>Type</th>
                  <th>Origins</th>
                  <th>Certificate expiry</th>
                  <th>
                    <span className="sr-only">Actions</span>
                  </th>
                </tr>
              </thead>
              <tbody>
                {data.items.map((credential) => (
                  <tr key={credential.name}>
                    <td>
                      <span className="mono">{credential.name}</span>
                      {credential.error && (
                        <div style={{ color: "var(--bad)" }}>{credential.error}</div>
                      )}
                    </td>
                    <td data-label="Type">{TYPES[credential.type].label}</td>
                    <td data-label="Origins" className="mono">
                      {credential.origins.join(" ")}
                    </td>
                    <td data-label="Certificate expiry">
                      {credential.expires_at && <RelTime at={credential.expires_at} />}
                    </td>
                    <td className="right nowrap">
                      {refused === null && (
                        <>
                          <Button {...ROW_BUTTON} onClick={() => change({ edit: credential.name })}>
                            Edit
                          </Button>
                          <Button
                            {...ROW_BUTTON}
                            c="var(--bad)"
                            onClick={() => confirmDelete(credential.name)}
                          >
                            Delete
                          </Button>
                        </>
                      )}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )}
        </ScrollX>
      )}
      <Modal
        size="lg"
        opened={editing !== undefined || params.has("new")}
        onClose={close}
        title={editing ? `Edit ${editing}` : "New credential"}
      >
        {(editing || params.has("new")) && <CredentialForm name={editing} onDone={close} />}
      </Modal>
    </>
  );
}
