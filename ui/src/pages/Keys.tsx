import { Button, Modal, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { IconPlus, IconRefresh, IconTrash } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { type CreatedKey, KeyForm } from "../access/KeyForm";
import { NewNamespace } from "../access/NewNamespace";
import { OneTimeSecretDialog } from "../access/OneTimeSecretDialog";
import { api, unwrap } from "../api/client";
import { keysQuery } from "../api/queries";
import type { KeyOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";

export default function Keys() {
  useTitle("API keys");
  const client = useQueryClient();
  const keys = useQuery(keysQuery());
  const [params, change] = useUrlState();
  const [createdKey, setCreatedKey] = useState<CreatedKey | null>(null);
  const { refusal } = useSession();
  const refresh = () => client.invalidateQueries({ queryKey: ["keys"] });
  const showError = (error: unknown) => showFailure("Action failed", error);

  const rotate = useMutation({
    mutationFn: (key: KeyOut) =>
      unwrap(
        api.POST("/api/v1/keys/{ref}/rotate", { params: { path: { ref: key.id } }, body: {} }),
      ),
    onSuccess: setCreatedKey,
    onError: showError,
    onSettled: refresh,
  });
  const revoke = useMutation({
    mutationFn: (key: KeyOut) =>
      unwrap(api.DELETE("/api/v1/keys/{ref}", { params: { path: { ref: key.id } } })),
    onError: showError,
    onSettled: refresh,
  });
  const confirm = (title: string, text: string, label: string, onConfirm: () => void) =>
    modals.openConfirmModal({
      title,
      children: <Text size="sm">{text}</Text>,
      labels: { confirm: label, cancel: "Cancel" },
      confirmProps: { color: "red.8" },
      onConfirm,
    });

  return (
    <>
      <div className="page-head">
        <h1>API keys</h1>
        <div className="actions">
          <NewNamespace />
          <Guarded reason={refusal("admin")}>
            {(disabled) => (
              <Button
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
                onClick={() => change({ new: "1" })}
              >
                New key
              </Button>
            )}
          </Guarded>
        </div>
      </div>
      {keys.error ? (
        <ErrorNote error={keys.error} retry={() => void keys.refetch()} />
      ) : (
        <ScrollX panel label="API keys">
          {!keys.data ? (
            <SkeletonLines />
          ) : (
            <table className="table stacked">
              <thead>
                <tr>
                  <th>Name</th>
                  <th>Prefix</th>
                  <th>Role</th>
                  <th>Namespace</th>
                  <th>Created</th>
                  <th>Last used</th>
                  <th>Expires</th>
                  <th>
                    <span className="sr-only">Actions</span>
                  </th>
                </tr>
              </thead>
              <tbody>
                {keys.data.items.map((key) => (
                  <tr key={key.id}>
                    <td style={{ fontWeight: 550 }}>{key.name}</td>
                    <td data-label="Prefix" className="mono">
                      {key.prefix}…
                    </td>
                    <td data-label="Role">
                      {key.role}
                      <div className="dim">{restrictionsOf(key)}</div>
                    </td>
                    <td data-label="Namespace">{key.namespace === "*" ? "all" : key.namespace}</td>
                    <td data-label="Created">
                      <RelTime at={key.created_at} />
                    </td>
                    <td data-label="Last used">
                      <RelTime at={key.last_used_at} none="never" />
                    </td>
                    <td data-label="Expires">
                      {key.status !== "active" ? (
                        <span className="tone-bad">{key.status}</span>
                      ) : (
                        <RelTime at={key.expires_at} none="never" />
                      )}
                    </td>
                    <td className="right nowrap">
                      {key.status === "active" && (
                        <>
                          <Button
                            variant="subtle"
                            color="gray"
                            size="compact-xs"
                            leftSection={<IconRefresh size={13} aria-hidden="true" />}
                            onClick={() =>
                              confirm(
                                `Rotate ${key.name}?`,
                                "This gives the key a new value. The old one stays valid for 24 hours.",
                                "Rotate",
                                () => rotate.mutate(key),
                              )
                            }
                          >
                            Rotate
                          </Button>
                          <Button
                            variant="subtle"
                            color="gray"
                            c="var(--bad)"
                            size="compact-xs"
                            leftSection={<IconTrash size={13} aria-hidden="true" />}
                            onClick={() =>
                              confirm(
                                `Revoke ${key.name}?`,
                                "Requests with this key will be rejected. This cannot be undone.",
                                "Revoke",
                                () => revoke.mutate(key),
                              )
                            }
                          >
                            Revoke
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
      <Modal opened={params.has("new")} onClose={() => change({ new: null })} title="New API key">
        <KeyForm
          onCreated={(key) => {
            change({ new: null });
            setCreatedKey(key);
          }}
        />
      </Modal>
      <OneTimeSecretDialog
        title={`API key ${createdKey?.name ?? ""}`}
        secret={createdKey?.key}
        onClose={() => setCreatedKey(null)}
      />
    </>
  );
}

function restrictionsOf({ actions, tags, rate_limit }: KeyOut): string {
  return [
    actions && `Actions: ${actions.join(", ")}`,
    tags && `Tags: ${tags.join(", ")}`,
    rate_limit && `Rate limit: ${rate_limit}`,
  ]
    .filter(Boolean)
    .join(" · ");
}
