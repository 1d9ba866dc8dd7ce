import { Button, Modal, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { IconPlus, IconTrash } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { SecretForm } from "../access/SecretForm";
import { SigningKey } from "../access/SigningKey";
import { api, unwrap } from "../api/client";
import { type SecretOut, secretsQuery } from "../api/queries";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { ALL_TAGS } from "../lib/permissions";
import { count } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";

export default function Secrets() {
  useTitle("Secrets");
  const client = useQueryClient();
  const secrets = useQuery(secretsQuery());
  const refused = useSession().refusal("define", ALL_TAGS);
  const [params, change] = useUrlState();
  const editing = params.get("edit") ?? undefined;
  const close = () => change({ edit: null, new: null });
  const refresh = () => client.invalidateQueries({ queryKey: ["secrets"] });
  const remove = useMutation({
    mutationFn: (secret: SecretOut) =>
      unwrap(api.DELETE("/api/v1/secrets/{name}", { params: { path: { name: secret.name } } })),
    onError: (error) => showFailure("Could not delete", error),
    onSettled: refresh,
  });
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Secrets</h1>
          <div className="dim">
            Used in targets as <code>{"{{ secret.NAME }}"}</code>. Values are write-only.
          </div>
        </div>
        <div className="actions">
          <Guarded reason={refused}>
            {(disabled) => (
              <Button
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
                onClick={() => change({ new: "1" })}
              >
                New secret
              </Button>
            )}
          </Guarded>
        </div>
      </div>
      {secrets.error ? (
        <ErrorNote error={secrets.error} retry={() => void secrets.refetch()} />
      ) : (
        <ScrollX panel label="Secrets">
          {!secrets.data ? (
            <SkeletonLines />
          ) : secrets.data.items.length === 0 ? (
            <div className="blank">
              No secrets yet. Add a token, then reference it in a job's headers.
            </div>
          ) : (
            <table className="table stacked">
              <thead>
                <tr>
                  <th>Name</th>
                  <th>Source</th>
                  <th>Created</th>
                  <th>Updated</th>
                  <th className="right">Used by</th>
                  <th>
                    <span className="sr-only">Actions</span>
                  </th>
                </tr>
              </thead>
              <tbody>
                {secrets.data.items.map((secret) => (
                  <tr key={secret.name}>
                    <td className="mono">{secret.name}</td>
                    <td data-label="Source">
                      {secret.source ? (
                        <span className="mono">{secret.source}</span>
                      ) : (
                        <span className="dim">Stored</span>
                      )}
                      {secret.error && <div style={{ color: "var(--bad)" }}>{secret.error}</div>}
                    </td>
                    <td data-label="Created">
                      <RelTime at={secret.created_at} />
                    </td>
                    <td data-label="Updated">
                      <RelTime at={secret.updated_at} />
                    </td>
                    <td data-label="Used by" className="right">
                      {[
                        (secret.used_by > 0 || secret.also_used_by.length === 0) &&
                          count(secret.used_by, "job"),
                        ...secret.also_used_by,
                      ]
                        .filter(Boolean)
                        .join(", ")}
                    </td>
                    <td className="right nowrap">
                      {refused === null && (
                        <>
                          <Button
                            variant="subtle"
                            color="gray"
                            size="compact-xs"
                            onClick={() => change({ edit: secret.name })}
                          >
                            {secret.source ? "Edit" : "Update value"}
                          </Button>
                          <Button
                            variant="subtle"
                            color="gray"
                            c="var(--bad)"
                            size="compact-xs"
                            leftSection={<IconTrash size={13} aria-hidden="true" />}
                            onClick={() =>
                              modals.openConfirmModal({
                                title: `Delete ${secret.name}?`,
                                children: (
                                  <Text size="sm">
                                    A secret can be deleted only if nothing uses it. This cannot be
                                    undone.
                                  </Text>
                                ),
                                labels: { confirm: "Delete", cancel: "Cancel" },
                                confirmProps: { color: "red.8" },
                                onConfirm: () => remove.mutate(secret),
                              })
                            }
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
      <div style={{ marginTop: 14 }}>
        <SigningKey />
      </div>
      <Modal
        opened={editing !== undefined || params.has("new")}
        onClose={close}
        title={editing ? `Update ${editing}` : "New secret"}
      >
        {(editing || params.has("new")) && <SecretForm name={editing} onDone={close} />}
      </Modal>
    </>
  );
}
