import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useConnection } from "../api/session";
import { Code } from "../components/Code";
import { Section } from "../forms";
import { BASE } from "../lib/base";
import { count } from "../lib/text";
import { sourcesQuery } from "../monitors/queries";
import { CreateKey, usePingKey } from "./PingKey";
import { StepStatus } from "./StepPage";
import { useProgress } from "./starts";

const INSTALL_CLIENT = "Install the Python client from Tocsin's checkout (pip install ./client).";

/** How to connect each scheduler, by the `kind` that its adapter sends. */
const ADAPTERS = {
  host: {
    entries: "scheduled job",
    instruction:
      "Run this on a Linux host with systemd. It shows the crontab lines and timers that it will watch, and asks first. It edits none of them.",
    code: 'curl -fsSO "$TOCSIN_SERVER/tocsin.pyz"\nsudo -E python3 tocsin.pyz watch host',
    guide: "monitoring/host.md",
  },
  kubernetes: {
    entries: "CronJob",
    instruction:
      "Run this where your kubeconfig works, with Tocsin's kubernetes extra installed. With the Helm chart, set watcher.enabled=true instead.",
    code: "tocsin watch kubernetes",
    guide: "monitoring/kubernetes.md",
  },
  celery: {
    entries: "periodic task",
    instruction: `${INSTALL_CLIENT} Add this to the module that defines your app, and restart beat and the workers.`,
    code: 'from tocsin_client import watch\n\nwatch(app, "celery")',
    guide: "guides/celery.md",
  },
  apscheduler: {
    entries: "job",
    instruction: `${INSTALL_CLIENT} Add this where you create the scheduler, and restart your program.`,
    code: 'from tocsin_client import watch\n\nwatch(scheduler, "apscheduler")',
    guide: "guides/celery.md#apscheduler",
  },
};

/** Creates a key for a scheduler's adapter, shows its one line, and waits for its inventory. */
export function SourceSetup({ kind }: { kind: keyof typeof ADAPTERS }) {
  const adapter = ADAPTERS[kind];
  const { origin, namespace, key: needsKey } = useConnection();
  const { continueTo } = useProgress();
  const source = useQuery(sourcesQuery()).data?.items.find((source) => source.kind === kind);
  const key = usePingKey();
  const variables = [
    `export TOCSIN_SERVER=${origin}`,
    needsKey ? `export TOCSIN_KEY=${key.data?.key ?? "…"}` : `export TOCSIN_NAMESPACE=${namespace}`,
  ];
  return (
    <>
      <div className="panel">
        <Section
          title="Set the environment"
          description={
            key.data
              ? "The key is shown only once. It can only report runs."
              : "Where to report, and with which key."
          }
          plain
        >
          <Code wrap text={variables.join("\n")} label="Environment variables" />
          {needsKey && !key.data && <CreateKey creation={key} onClick={() => key.mutate(kind)} />}
        </Section>
        <Section title={`Monitor every ${adapter.entries}`} description={adapter.instruction} plain>
          <Code wrap text={adapter.code} label="Code that connects the scheduler" />
          <div style={{ marginTop: 10 }}>
            <a
              className="link"
              href={`${BASE}/manual/docs/${adapter.guide}`}
              target="_blank"
              rel="noreferrer"
            >
              Read the guide
            </a>
          </div>
        </Section>
      </div>
      <StepStatus done={source !== undefined}>
        {source ? (
          <>
            <strong>{source.name} is connected,</strong> with{" "}
            {count(source.entries, adapter.entries)}.
          </>
        ) : (
          "Not connected yet. This page updates by itself, and you can continue without waiting."
        )}
      </StepStatus>
      <div className="start-actions">
        <Button
          size="sm"
          variant={source || key.data || !needsKey ? "filled" : "default"}
          onClick={() => continueTo("alert", { source: source?.name ?? kind })}
        >
          Continue
        </Button>
      </div>
    </>
  );
}
