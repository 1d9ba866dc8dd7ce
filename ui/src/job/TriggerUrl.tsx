import { Button, Group, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useMutation, useQuery } from "@tanstack/react-query";
import { api, unwrap, unwrapResponse } from "../api/client";
import { messageOf } from "../api/problem";
import type { JobOut } from "../api/schema";
import { useSession } from "../api/session";
import { Code } from "../components/Code";
import { Guarded } from "../components/Guarded";
import { Panel, SkeletonLines } from "../components/Panel";
import { RelTime } from "../components/Time";
import { refusalToDefine } from "../targets/permissions";

const PATH = "/api/v1/jobs/{ref}/hook";

/** The secret URL with which another service's webhook runs a job. */
export function TriggerUrl({ job }: { job: JobOut }) {
  const { refusal } = useSession();
  const request = { params: { path: { ref: job.id } } };
  const hook = useQuery({
    queryKey: ["hook", job.id],
    queryFn: ({ signal }) => unwrap(api.GET(PATH, { ...request, signal })),
  });
  const change = useMutation({
    mutationFn: async (action: "create" | "revoke") => {
      if (action === "create") return (await unwrap(api.POST(PATH, request))).url;
      await unwrapResponse(api.DELETE(PATH, request));
      return undefined;
    },
    onSettled: () => hook.refetch(),
    gcTime: 0,
  });
  const createdAt = hook.data?.created_at;
  const confirm = (verb: string, action: "create" | "revoke") =>
    modals.openConfirmModal({
      title: `${verb} the trigger URL?`,
      children: <Text size="sm">Webhooks that use the current URL stop working at once.</Text>,
      labels: { confirm: verb, cancel: "Cancel" },
      confirmProps: { color: "red.8" },
      onConfirm: () => change.mutate(action),
    });
  const defineRefusal = refusalToDefine(refusal, job.target);
  const error = change.error ?? hook.error;
  return (
    <Panel title="Trigger URL">
      {hook.isPending ? (
        <SkeletonLines count={2} />
      ) : change.data ? (
        <>
          <Code text={change.data} label="Secret URL" wrap />
          <p>Copy it now: it is shown only once. Anyone who has it can run this job, with POST.</p>
        </>
      ) : (
        <p className="dim" style={{ marginTop: 0 }}>
          {createdAt ? (
            <>
              Created <RelTime at={createdAt} />. It was shown only then.
            </>
          ) : (
            "A secret URL with which another service's webhook runs this job."
          )}
        </p>
      )}
      {error && (
        <p className="tone-bad" role="alert">
          {messageOf(error)}
        </p>
      )}
      {hook.data && (
        <Group gap={8}>
          <Guarded reason={defineRefusal ?? refusal("trigger")}>
            {(disabled) => (
              <Button
                variant="default"
                disabled={disabled || change.isPending}
                onClick={() => (createdAt ? confirm("Replace", "create") : change.mutate("create"))}
              >
                {createdAt ? "Replace URL" : "Create URL"}
              </Button>
            )}
          </Guarded>
          {createdAt && defineRefusal === null && (
            <Button variant="default" onClick={() => confirm("Revoke", "revoke")}>
              Revoke URL
            </Button>
          )}
        </Group>
      )}
    </Panel>
  );
}
