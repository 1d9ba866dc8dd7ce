import { Tabs } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useParams } from "react-router";
import { SubjectSilences } from "../alerts/Silenced";
import { jobQuery } from "../api/jobs";
import { WithTags } from "../api/session";
import { History } from "../components/History";
import { PauseNote } from "../components/PauseNote";
import { useDetail } from "../components/useDetail";
import { useJobActions } from "../components/useJobActions";
import { chainQuery } from "../dependencies/query";
import { JobBackfill } from "../job/JobBackfill";
import { JobBlockers } from "../job/JobBlockers";
import { JobStatistics } from "../job/JobCharts";
import { JobDefinition } from "../job/JobDefinition";
import { JobHeader } from "../job/JobHeader";
import { JobOverview } from "../job/JobOverview";
import { JobProblemPanel } from "../job/JobProblemPanel";
import { useJobProblem } from "../job/useJobProblem";
import { jobTitle } from "../jobs/title";
import type { Job as JobRead } from "../lib/definition";
import { useTitle } from "../lib/useTitle";
import { oneOf, useUrlState } from "../lib/useUrlState";
import { PeriodGrid } from "../periods/PeriodGrid";
import { POLL_INTERVAL_MS, trackQuery } from "../periods/queries";
import { useLiveGrid } from "../periods/useLiveGrid";
import { WarningPanel } from "../subject/Warnings";

const TABS = ["overview", "history", "periods", "statistics", "definition"] as const;

export default function Job() {
  const { ref = "" } = useParams();
  // No event announces that a job has become overdue.
  const query = { ...jobQuery(ref), refetchInterval: POLL_INTERVAL_MS };
  const { data: job, fallback } = useDetail("job", query);
  useTitle(job ? jobTitle(job) : "Job");
  return job ? (
    <WithTags tags={job.tags}>
      <JobView key={job.id} job={job} />
    </WithTags>
  ) : (
    fallback
  );
}

function JobView({ job }: { job: JobRead }) {
  const [params, change] = useUrlState();
  const { run } = useJobActions();
  useLiveGrid(job.id);
  const tab = oneOf(params.get("tab"), TABS);
  const problem = useJobProblem(job);
  const warnings = job.health?.warnings ?? [];
  const isTracked = useQuery(trackQuery(job)).data?.track === "every";
  const isInChain = (useQuery(chainQuery("job", job.id)).data?.members.length ?? 0) > 1;
  return (
    <>
      <JobHeader job={job} problem={problem} isCalm={!problem && warnings.length === 0} />
      {job.status === "paused" && (
        <PauseNote
          kind="job"
          id={job.id}
          onNote={(note) => void run("pause", job, { quiet: true, pause: { note } })}
        />
      )}
      <JobBlockers job={job} />
      <SubjectSilences kind="job" id={job.id} />
      {problem ? (
        <JobProblemPanel job={job} problem={problem} warnings={warnings} />
      ) : (
        <WarningPanel warnings={warnings} />
      )}
      <Tabs
        value={tab}
        onChange={(value) =>
          change({
            tab: value === "overview" ? null : value,
            state: null,
            error_kind: null,
            since: null,
            until: null,
          })
        }
        keepMounted={false}
      >
        <Tabs.List mb={10}>
          <Tabs.Tab value="overview">Overview</Tabs.Tab>
          <Tabs.Tab value="history">History</Tabs.Tab>
          {(isTracked || isInChain || tab === "periods") && (
            <Tabs.Tab value="periods">Periods</Tabs.Tab>
          )}
          <Tabs.Tab value="statistics">Statistics</Tabs.Tab>
          <Tabs.Tab value="definition">Definition</Tabs.Tab>
        </Tabs.List>
        <Tabs.Panel value="overview">
          <JobOverview
            job={job}
            explainedRun={problem?.condition?.trouble === "failed" ? problem.run : null}
          />
        </Tabs.Panel>
        <Tabs.Panel value="history">
          <History job={job.id} withMemory={"command" in job.target} />
        </Tabs.Panel>
        <Tabs.Panel value="periods">
          <div className="grid">
            <PeriodGrid jobId={job.id} />
            <JobBackfill job={job} />
          </div>
        </Tabs.Panel>
        <Tabs.Panel value="statistics">
          <JobStatistics job={job} />
        </Tabs.Panel>
        <Tabs.Panel value="definition">
          <JobDefinition job={job} />
        </Tabs.Panel>
      </Tabs>
    </>
  );
}
