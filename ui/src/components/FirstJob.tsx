import { Button } from "@mantine/core";
import { IconPlus, IconSparkles } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "react-router";
import { jobMutations, queryKeys } from "../api/queries";
import type { JobIn } from "../api/schema";
import { useConnection, useSession } from "../api/session";
import { curlHeaders } from "../lib/export";
import { jobPath } from "../lib/paths";
import { randomUuid } from "../lib/uuid";
import { Code } from "./Code";
import { Guarded } from "./Guarded";
import { LinkButton } from "./LinkButton";
import { showFailure } from "./Toasts";

const SAMPLE: JobIn = {
  name: "hello",
  description: "Sample job: writes a log line every ten seconds",
  schedule: { every: "10s" },
  target: { log: "Hello from {{ job_name }} at {{ fire_time }}" },
  tags: ["sample"],
};

/** The empty state for a namespace without jobs, with ways to create the first one. */
export function FirstJob() {
  const client = useQueryClient();
  const navigate = useNavigate();
  const { refusal } = useSession();
  const create = useMutation({
    mutationFn: () => jobMutations.create(SAMPLE, randomUuid()),
    onSuccess: async (job) => {
      await client.invalidateQueries({ queryKey: [queryKeys.jobs] });
      void navigate(jobPath(job));
    },
    onError: (error) => showFailure("Could not create the job", error),
  });
  const connection = useConnection();
  const curl = [
    `curl -X PUT '${connection.origin}/api/v1/jobs/nightly-report' \\`,
    ...curlHeaders(connection),
    "  -H 'Content-Type: application/json' \\",
    `  -d '{"schedule": {"cron": "0 2 * * *", "timezone": "Europe/Berlin"},`,
    `       "target": {"url": "https://example.com/hook", "body": {"day": "{{ fire_time }}"}}}'`,
  ].join("\n");
  return (
    <section className="panel" style={{ padding: "22px 22px 24px" }} aria-label="Get started">
      <h2 style={{ margin: "0 0 4px" }}>No jobs yet</h2>
      <p className="dim" style={{ margin: "0 0 14px", maxWidth: 560 }}>
        A job is a schedule and a target, such as a URL or a script. Tocsin runs it on time, records
        the results, and alerts you if it fails. Create a sample job that writes a log line, or your
        own.
      </p>
      <div style={{ display: "flex", gap: 8, flexWrap: "wrap", marginBottom: 18 }}>
        <Guarded reason={refusal("define")}>
          {(disabled) => (
            <Button
              leftSection={<IconSparkles size={15} aria-hidden="true" />}
              loading={create.isPending}
              disabled={disabled}
              onClick={() => create.mutate()}
            >
              Create sample job
            </Button>
          )}
        </Guarded>
        <Guarded reason={refusal("define")}>
          {(disabled) => (
            <LinkButton
              variant="default"
              leftSection={<IconPlus size={15} aria-hidden="true" />}
              disabled={disabled}
              to="/start/job"
            >
              New job
            </LinkButton>
          )}
        </Guarded>
      </div>
      <p className="dim" style={{ margin: "0 0 6px" }}>
        Or from a terminal{connection.key && ", with your key in TOCSIN_KEY"}:
      </p>
      <Code text={curl} label="Command to create a job" />
    </section>
  );
}
