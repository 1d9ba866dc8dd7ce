import { queryKeys } from "../api/queries";
import type { JobOut } from "../api/schema";
import type { Resource } from "../forms";
import { fromCron } from "../lib/cron";
import { readJob } from "../lib/definition";
import { definitionFrom, type JobForm, jobToForm } from "../lib/form";
import { jobPath } from "../lib/paths";
import { refusalToDefine } from "../targets/permissions";
import { defaultJobName } from "./defaultName";
import { reviewEdit } from "./reviewEdit";

export const JOB: Resource<JobForm, JobOut> = {
  noun: "job",
  path: "/jobs",
  queryKey: [queryKeys.jobs, queryKeys.job],
  read(text) {
    const job = readJob(text);
    // Two people who each state one field of the retries then edit the same object, and are merged.
    return { ...job, definition: { retry: {}, ...job.definition } };
  },
  toForm: (job) => jobToForm(job, (cron) => fromCron(cron) !== null),
  toBody(form, errors) {
    const result = definitionFrom(form);
    errors.push(...result.errors);
    return result.definition;
  },
  replaces: (initial, form) => (initial.target.kind === form.target.kind ? [] : ["target"]),
  secrets: ["target.auth.password", "target.auth.token"],
  review: reviewEdit,
  defaultName: defaultJobName,
  isPaused: (job) => job.status === "paused",
  // PUT would restart a job that has ended.
  patch: true,
  refusal: ({ refusal }, form) => refusalToDefine(refusal, { [form.target.kind]: true }),
  page: jobPath,
};
