import { parse } from "lossless-json";
import { api, FOR_DEFINITIONS, inNamespace, unwrap } from "../api/client";
import type { PlanOut, StepOut } from "../api/schema";
import type { Resources } from "./file";

/** The server's plan, with the request that it is for. */
export interface Proposal extends Pick<PlanOut, "steps" | "warnings"> {
  namespace: string;
  resources: Resources;
  /** Whether the jobs that it creates are paused. Their plan still shows when they would run. */
  startsPaused?: boolean;
}

export const isChange = (step: StepOut) => step.action === "create" || step.action === "update";
export const keyOf = (step: StepOut) => `${step.kind}/${step.name}`;

/** Asks the server what saving the resources would do. */
export async function requestPlan(resources: Resources, namespace: string): Promise<Proposal> {
  const text = await unwrap(
    api.POST("/api/v1/plan", {
      ...FOR_DEFINITIONS,
      body: { resources },
      headers: inNamespace(namespace),
    }),
  );
  // Parsed without loss, so that the numbers in differences keep their digits.
  const { steps, warnings } = parse(text) as PlanOut;
  return { namespace, resources, steps, warnings };
}

/** Applies a plan, and returns its steps with their results. Later edits are not overwritten. */
export async function applyPlan(proposal: Proposal): Promise<StepOut[]> {
  const { namespace, steps, startsPaused } = proposal;
  const resources = { ...proposal.resources };
  if (startsPaused && resources.jobs) {
    const created = new Set(steps.filter((step) => step.action === "create").map(keyOf));
    resources.jobs = resources.jobs.map((job) =>
      created.has(`job/${job.name}`) ? { ...job, status: "paused" } : job,
    );
  }
  const if_versions = Object.fromEntries(
    steps.filter(isChange).map((step) => [keyOf(step), step.version]),
  );
  const text = await unwrap(
    api.POST("/api/v1/apply", {
      ...FOR_DEFINITIONS,
      body: { resources, if_versions },
      headers: inNamespace(namespace),
    }),
  );
  const done = new Map((parse(text) as PlanOut).steps.map((step) => [keyOf(step), step]));
  return steps.map((step) => done.get(keyOf(step)) ?? step);
}
