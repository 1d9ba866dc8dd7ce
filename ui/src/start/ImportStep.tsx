import { Segments } from "../components/Segments";
import { oneOf, useUrlState } from "../lib/useUrlState";
import { FileImport } from "./FileImport";
import { SentrySetup } from "./SentrySetup";
import { SourceSetup } from "./SourceSetup";
import { StepPage } from "./StepPage";
import { STARTS } from "./starts";

const ORIGINS = [
  { value: "host", label: "Host" },
  { value: "file", label: "File" },
  { value: "kubernetes", label: "Kubernetes" },
  { value: "celery", label: "Celery" },
  { value: "apscheduler", label: "APScheduler" },
  { value: "sentry", label: "Sentry" },
] as const;

/** Imports a file once, or connects a scheduler whose jobs Tocsin then follows. */
export function ImportStep() {
  const [params, change] = useUrlState();
  const origin = oneOf(params.get("from"), ["file", ...ORIGINS.map(({ value }) => value)]);
  return (
    <StepPage
      title={STARTS.import.title}
      intro="Import a file once, or monitor a scheduler that keeps running its jobs."
    >
      <div className="choice">
        <Segments
          label="Scheduler"
          data={ORIGINS}
          value={origin}
          onChange={(from) => change({ from })}
        />
      </div>
      {origin === "file" ? (
        <FileImport />
      ) : origin === "sentry" ? (
        <SentrySetup />
      ) : (
        <SourceSetup key={origin} kind={origin} />
      )}
    </StepPage>
  );
}
