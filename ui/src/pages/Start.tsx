import { IconCheck } from "@tabler/icons-react";
import { lazy, Suspense } from "react";
import { Link, useParams } from "react-router";
import { useTitle } from "../lib/useTitle";
import { AlertStep } from "../start/AlertStep";
import { ConnectStep } from "../start/ConnectStep";
import { ImportStep } from "../start/ImportStep";
import StartCards from "../start/StartCards";
import { STARTS, type StartName, useProgress } from "../start/starts";
import { NotFound } from "./NotFound";

const JobEditor = lazy(() => import("./Editor"));
const MonitorEditor = lazy(() => import("./MonitorEditor"));

/** The first steps: create something, connect it, and see an alert arrive. */
export default function Start() {
  const { start, step = "create" } = useParams();
  if (start === undefined) return <Choice />;
  if (!Object.hasOwn(STARTS, start)) return <NotFound />;
  const name = start as StartName;
  if (!Object.hasOwn(STARTS[name].steps, step)) return <NotFound />;
  return (
    <>
      <Progress name={name} step={step} />
      <Suspense fallback={null}>
        {step === "alert" ? (
          <AlertStep />
        ) : step === "connect" ? (
          <ConnectStep />
        ) : (
          <CreateStep name={name} />
        )}
      </Suspense>
    </>
  );
}

function Choice() {
  useTitle("Get started");
  return (
    <>
      <div className="page-head">
        <h1>Get started</h1>
      </div>
      <StartCards />
    </>
  );
}

function CreateStep({ name }: { name: StartName }) {
  const { continueTo } = useProgress();
  switch (name) {
    case "job":
      return <JobEditor onSaved={(job) => continueTo("alert", { jobs: [job.name] })} />;
    case "monitor":
      return (
        <MonitorEditor onSaved={(monitor) => continueTo("connect", { monitors: [monitor.name] })} />
      );
    case "import":
      return <ImportStep />;
  }
}

function Progress({ name, step }: { name: StartName; step: string }) {
  const steps = Object.entries(STARTS[name].steps);
  const current = steps.findIndex(([key]) => key === step);
  return (
    <div className="start-progress">
      <ol aria-label={STARTS[name].title}>
        {steps.map(([key, label], index) => (
          <li key={key} aria-current={index === current ? "step" : undefined}>
            <span className="step-mark" aria-hidden="true">
              {index < current ? (
                <IconCheck size={13} stroke={2.5} aria-hidden="true" />
              ) : (
                index + 1
              )}
            </span>
            <span className="step-label">{label}</span>
          </li>
        ))}
      </ol>
      {current === 0 && (
        <Link className="link" to="/start">
          Other ways to start
        </Link>
      )}
    </div>
  );
}
