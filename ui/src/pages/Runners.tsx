import { Button, Modal, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { IconPlus } from "@tabler/icons-react";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { api, unwrap } from "../api/client";
import type { RunnerKeyOut, RunnerOut } from "../api/schema";
import { useSession } from "../api/session";
import { Code } from "../components/Code";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { ALL_TAGS } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";
import { HostSetup, SetupSteps } from "../runners/HostSetup";
import { runnersQuery } from "../runners/query";
import { RunnerForm } from "../runners/RunnerForm";

const ROW_BUTTON = { variant: "subtle", color: "gray", size: "compact-xs" };
const STATUS = {
  online: <span className="tone-good">Online</span>,
  offline: <span className="tone-bad">Offline</span>,
  new: <span className="dim">Never connected</span>,
};
const MAX_LISTED = 5;

type RunnerKey = Pick<RunnerKeyOut, "name" | "key" | "allow_schedules">;

export default function Runners() {
  useTitle("Runners");
  const { data, error, refetch } = useQuery(runnersQuery);
  const { refusal } = useSession();
  const refused = refusal("admin", ALL_TAGS);
  const [params, change] = useUrlState();
  const editing = params.get("edit") ?? undefined;
  const adding = params.has("new") || params.has("setup");
  const close = () => change({ edit: null, new: null, setup: null });
  const [newKey, setNewKey] = useState<RunnerKey | null>(null);
  const mutationHandlers = {
    onError: (failure: Error) => showFailure("Action failed", failure),
    onSettled: () => refetch(),
  };
  const rotate = useMutation({
    mutationFn: (name: string) =>
      unwrap(api.POST("/api/v1/runners/{name}/rotate", { params: { path: { name } } })),
    onSuccess: setNewKey,
    ...mutationHandlers,
  });
  const remove = useMutation({
    mutationFn: (name: string) =>
      unwrap(api.DELETE("/api/v1/runners/{name}", { params: { path: { name } } })),
    ...mutationHandlers,
  });
  const drain = useMutation({
    mutationFn: ({ name, drained }: RunnerOut) =>
      unwrap(
        api.POST(`/api/v1/runners/{name}/${drained ? "resume" : "drain"}`, {
          params: { path: { name } },
        }),
      ),
    ...mutationHandlers,
  });
  const actions = (runner: RunnerOut) => ({
    ...(refusal(runner.drained ? "resume" : "pause", ALL_TAGS) === null && operatorActions(runner)),
    ...(refused === null && adminActions(runner)),
  });
  const operatorActions = (runner: RunnerOut): Record<string, () => void> =>
    runner.drained
      ? { Resume: () => drain.mutate(runner) }
      : {
          Drain: () =>
            confirm(
              `Drain ${runner.name}?`,
              "It takes no new work and opens no incident until it is resumed. Running commands continue. Jobs that no other runner can take will miss their runs.",
              "Drain",
              () => drain.mutate(runner),
            ),
        };
  const adminActions = (runner: RunnerOut) => ({
    Edit: () => change({ edit: runner.name }),
    "Rotate key": () =>
      confirm(
        `Rotate the key of ${runner.name}?`,
        "The old key stops working immediately. Running commands continue.",
        "Rotate key",
        () => rotate.mutate(runner.name),
      ),
    Remove: () =>
      confirm(
        `Remove ${runner.name}?`,
        "Its key stops working, and the jobs that its file defines are deleted. Its runs end as lost; their commands are not stopped.",
        "Remove",
        () => remove.mutate(runner.name),
      ),
  });
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Runners</h1>
          <div className="dim">
            Runners execute command jobs. Each host controls which commands are allowed.
          </div>
        </div>
        <div className="actions">
          <Guarded reason={refused}>
            {(disabled) => (
              <Button
                disabled={disabled}
                onClick={() => change({ setup: "1" })}
                leftSection={<IconPlus size={15} aria-hidden="true" />}
              >
                Add runners
              </Button>
            )}
          </Guarded>
        </div>
      </div>
      {error && <ErrorNote error={error} retry={() => void refetch()} />}
      <ScrollX panel label="Runners">
        {!data ? (
          !error && <SkeletonLines />
        ) : data.items.length === 0 ? (
          <div className="blank">No runners yet. Set up each host that runs commands.</div>
        ) : (
          <table className="table stacked">
            <thead>
              <tr>
                <th>Name</th>
                <th>Status</th>
                <th>Labels</th>
                <th>Commands</th>
                <th>Running</th>
                <th>Last seen</th>
                <th>
                  <span className="sr-only">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {data.items.map((runner) => (
                <tr key={runner.name}>
                  <RunnerCells runner={runner} />
                  <td className="right nowrap">
                    {Object.entries(actions(runner)).map(([label, act]) => (
                      <Button
                        key={label}
                        {...ROW_BUTTON}
                        {...(label === "Remove" && { c: "var(--bad)" })}
                        aria-label={`${label}: ${runner.name}`}
                        onClick={act}
                      >
                        {label}
                      </Button>
                    ))}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </ScrollX>
      <Modal
        opened={editing !== undefined || adding}
        size={editing ? undefined : "lg"}
        onClose={close}
        closeOnClickOutside={false}
        title={editing ? `Edit ${editing}` : "Add runners"}
      >
        {(editing || params.has("new")) && (
          <RunnerForm
            name={editing}
            onSaved={({ name, key, allow_schedules }) => {
              close();
              if (key) setNewKey({ name, key, allow_schedules });
            }}
          />
        )}
        {params.has("setup") && (
          <HostSetup onDone={close} onRegisterByName={() => change({ setup: null, new: "1" })} />
        )}
      </Modal>
      {newKey && <KeyDialog runner={newKey} onClose={() => setNewKey(null)} />}
    </>
  );
}

function confirm(title: string, text: string, label: string, onConfirm: () => void) {
  modals.openConfirmModal({
    title,
    children: <Text size="sm">{text}</Text>,
    labels: { confirm: label, cancel: "Cancel" },
    confirmProps: { color: "red.8" },
    onConfirm,
  });
}

function RunnerCells({ runner }: { runner: RunnerOut }) {
  const commands = [...(runner.free_form ? ["Any (free-form)"] : []), ...runner.commands];
  return (
    <>
      <td>
        <div style={{ fontWeight: 550 }}>{runner.name}</div>
        <div className="dim">{[runner.hostname, runner.version].filter(Boolean).join(" · ")}</div>
      </td>
      <td data-label="Status" className="nowrap">
        {STATUS[runner.status]}
        {runner.too_old && <div className="tone-bad">Too old; upgrade it</div>}
        {runner.drained && <div className="tone-warn">Drained</div>}
        {runner.clones.length > 0 && (
          <div className="tone-bad">Copy refused: {runner.clones.join(", ")}</div>
        )}
        {Math.abs(runner.clock_offset_ms) >= 1_000 && (
          <div className="tone-warn">
            Clock {Math.round(Math.abs(runner.clock_offset_ms) / 1_000)} s{" "}
            {runner.clock_offset_ms > 0 ? "ahead" : "behind"}
          </div>
        )}
      </td>
      <td data-label="Labels">{runner.labels.join(", ")}</td>
      <td data-label="Commands">
        {commands.slice(0, MAX_LISTED).join(", ")}
        {runner.config_error && (
          <div className="tone-bad wrap" style={{ maxWidth: 420 }}>
            Rejected {runner.config_error}
          </div>
        )}
        {commands.length > MAX_LISTED && (
          <details>
            <summary className="dim">{commands.length - MAX_LISTED} more</summary>
            {commands.slice(MAX_LISTED).join(", ")}
          </details>
        )}
        {runner.allow_schedules && (
          <div className="small">
            <Link to={`/jobs?text=${runner.name}.`}>Jobs from its file</Link>
          </div>
        )}
      </td>
      <td data-label="Running">
        {runner.running.slice(0, MAX_LISTED).map((run) => (
          <div key={run.execution_id}>
            <Link to={`/executions/${run.execution_id}`}>{run.job_name}</Link>
          </div>
        ))}
        {runner.running.length > MAX_LISTED && (
          <span className="dim">{runner.running.length - MAX_LISTED} more</span>
        )}
      </td>
      <td data-label="Last seen" className="nowrap">
        <RelTime at={runner.last_seen_at} none="never" />
      </td>
    </>
  );
}

function KeyDialog({ runner, onClose }: { runner: RunnerKey; onClose: () => void }) {
  return (
    <Modal
      opened
      size="lg"
      onClose={onClose}
      closeOnClickOutside={false}
      title={`Key for ${runner.name}`}
    >
      <Text size="sm" mb={10}>
        This key is shown only once.
      </Text>
      <Code text={runner.key} wrap label="Runner key" />
      <Text size="sm" my={10}>
        Run this on the host. It saves the key, and installs and starts the runner.
      </Text>
      <SetupSteps token={runner.key} schedules={runner.allow_schedules} onDone={onClose} />
    </Modal>
  );
}
