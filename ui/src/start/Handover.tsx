import { Button } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { queryKeys } from "../api/queries";
import { changeList, type Outcome } from "../bulk/requests";
import { Code } from "../components/Code";
import { Loading } from "../components/Loading";
import { Panel } from "../components/Panel";
import { showFailure } from "../components/Toasts";
import { count } from "../lib/text";
import { finishCrontab } from "./crontab";
import type { PastedCrontab } from "./lastPaste";
import { StepStatus } from "./StepPage";
import { listOf, useProgress } from "./starts";

/** The pasted crontab as it should be from now on. */
export function FinishedCrontab({ crontab }: { crontab: PastedCrontab }) {
  const { jobs = [], paused = [], monitors = [] } = useProgress().created;
  const pingUrls = useQuery({
    queryKey: ["ping-urls", monitors],
    queryFn: async () => {
      const urls = new Map<string, string>();
      for (const name of monitors) {
        const params = { path: { ref: name } };
        const { ping_url } = await unwrap(api.GET("/api/v1/monitors/{ref}", { params }));
        if (ping_url) urls.set(name, ping_url);
      }
      return urls;
    },
  });
  if (!pingUrls.data) return <Loading query={pingUrls} />;
  const moved = jobs.filter((name) => !paused.includes(name));
  return (
    <Panel title="Replace your crontab">
      <p className="dim" style={{ margin: "0 0 10px" }}>
        Put this in place of what you pasted,{" "}
        {crontab.hasUserColumn ? (
          <>
            in its file, such as <code>/etc/crontab</code>
          </>
        ) : (
          <>
            such as with <code>crontab -e</code>
          </>
        )}
        . The lines that Tocsin takes over are comments, and monitored commands report with curl.
      </p>
      <Code
        wrap
        text={finishCrontab(crontab, moved, pingUrls.data)}
        label="New crontab"
        maxHeight={460}
      />
    </Panel>
  );
}

/** Resumes the imported jobs once the user confirms that nothing else runs them. */
export function StartJobs() {
  const client = useQueryClient();
  const { created, continueTo } = useProgress();
  const { waiting = [], started = 0 } = created;
  const start = useMutation({
    mutationFn: () => changeList("job", "resume", waiting, { force: true }),
    onSettled: () => void client.invalidateQueries({ queryKey: [queryKeys.jobs] }),
  });
  function onSuccess(outcomes: Outcome[]) {
    const failed = outcomes.filter((outcome) => outcome.isRefused);
    const left = failed.map((outcome) => outcome.ref);
    if (failed[0]) showFailure(`${count(left.length, "job")} did not start`, failed[0].reason);
    const done = waiting.length - left.length;
    continueTo("connect", { ...created, waiting: left, started: started + done });
  }
  if (waiting.length === 0) {
    return started > 0 && <StepStatus done>Tocsin now runs {count(started, "job")}.</StepStatus>;
  }
  return (
    <div className="note warn">
      <div className="grid wrap" style={{ justifyItems: "start" }}>
        <div>
          <strong>Disable {count(waiting.length, "job")} in your old scheduler:</strong>{" "}
          {listOf(waiting)}. Until you confirm that it has stopped, they stay paused here, so that
          nothing runs twice.
        </div>
        <Button
          size="sm"
          loading={start.isPending}
          onClick={() => start.mutate(undefined, { onSuccess })}
        >
          It has stopped: start {count(waiting.length, "job")}
        </Button>
      </div>
    </div>
  );
}
