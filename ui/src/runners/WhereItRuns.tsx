import { Link } from "react-router";
import type { RunnerOut } from "../api/schema";
import { Code } from "../components/Code";
import { listOf } from "../start/starts";
import { matchingRunners, SERVER_LABEL } from "./query";
import { RestartAdvice } from "./RestartAdvice";

const ROW = { gridColumn: "1 / -1" };

/** Says which runners could run a command now, or else what would help. */
export function WhereItRuns({
  runners,
  labels,
  name,
  serverRefusal,
}: {
  runners: RunnerOut[];
  labels: string[];
  /** The name of a command in the runner's file; `null` for a script. */
  name: string | null;
  /** Why the server runs no scripts, if a restart could change that for this user. */
  serverRefusal: string | null;
}) {
  if (name === "") return null;
  const able = runners.filter(
    (runner) =>
      runner.status === "online" &&
      !runner.drained &&
      !runner.too_old &&
      (name === null ? runner.free_form : runner.commands.includes(name)),
  );
  const names = (some: RunnerOut[]) => listOf(some.map((runner) => runner.name));
  const chosen = matchingRunners(able, labels);
  if (chosen.length > 0) {
    return (
      <div role="status" className="dim wrap" style={ROW}>
        {labels.length ? "Can run now on" : "Choose a runner. It can run on"} {names(chosen)}.
      </div>
    );
  }
  const named = runners.filter((runner) => labels.includes(runner.name));
  if (named.length > 1 && matchingRunners(runners, labels).length === 0) {
    return (
      <div role="status" className="note warn wrap" style={ROW} data-testid="no-runner">
        One runner must have all entries. To choose {names(named)}, give them a shared label, and
        enter only that.
      </div>
    );
  }
  // Allowing scripts on a further host helps only if no runner allows them yet.
  const lacksHost = name === null && able.length === 0;
  // A new tab keeps what has been typed into the form.
  const runnersPage = (text: string) => (
    <Link className="link" to="/runners" target="_blank">
      {text}
    </Link>
  );
  return (
    <div className="note warn" style={ROW} data-testid="no-runner">
      <div className="grid grow">
        <div role="status" className="wrap">
          <strong>
            {able.length
              ? `Only ${names(able)} can run this ${name === null ? "script" : "command"}.`
              : `Nothing can run this ${name === null ? "script" : "command"} yet.`}
          </strong>{" "}
          You can save the job, but it needs a matching runner that is online and{" "}
          {name === null ? (
            "allows scripts."
          ) : (
            <>
              has {name} in its file. See {runnersPage("Runners")}.
            </>
          )}
        </div>
        {serverRefusal && name === null && (lacksHost || labels.includes(SERVER_LABEL)) && (
          <div>
            The Tocsin server can run scripts itself, as the runner <code>{SERVER_LABEL}</code>.
            <RestartAdvice message={serverRefusal} />
          </div>
        )}
        {lacksHost && (
          <>
            <div>
              To run them on another host, {runnersPage("add a runner")} that allows scripts. If the
              host has a runner already, run this there. Scripts then run as root.
            </div>
            <Code
              text="sudo tocsin runner setup --allow-any-command"
              wrap
              label="Command for another host"
            />
          </>
        )}
      </div>
    </div>
  );
}
