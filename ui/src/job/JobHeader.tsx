import { Button, Menu } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import {
  IconBan,
  IconChecklist,
  IconClockPause,
  IconCopy,
  IconCornerDownRight,
  IconDots,
  IconPencil,
  IconPlayerPause,
  IconPlayerPlay,
  IconPlayerSkipForward,
  IconTool,
  IconTrash,
} from "@tabler/icons-react";
import { Link, useNavigate } from "react-router";
import { SilenceMenu } from "../alerts/SilenceMenu";
import { useConnection, useSession } from "../api/session";
import { askForPauseEnd } from "../components/askForPauseEnd";
import { Guarded } from "../components/Guarded";
import { HealthBadge } from "../components/HealthBadge";
import { LinkButton } from "../components/LinkButton";
import { StateBadge, StatusBadge } from "../components/State";
import { usePageShortcuts } from "../components/shortcuts";
import { ClockTime, RelTime } from "../components/Time";
import { useJobActions } from "../components/useJobActions";
import { canTrigger } from "../jobs/query";
import { jobTitle } from "../jobs/title";
import { copyText } from "../lib/copy";
import type { Job } from "../lib/definition";
import { asCurl, asPython, asYaml } from "../lib/export";
import { jobPath } from "../lib/paths";
import { useZone } from "../lib/prefs";
import { Fact, SubjectHeader } from "../subject/SubjectHeader";
import { kindOf, TARGETS } from "../targets";
import { refusalToDefine } from "../targets/permissions";
import { openWorkDialog } from "../work/dialog";
import { WorkButton } from "../work/WorkButton";
import { useDeclaration } from "./useDeclaration";
import type { JobProblem } from "./useJobProblem";

/** The header of a job's page, with its name, status and actions. */
export function JobHeader({
  job,
  problem,
  isCalm,
}: {
  job: Job;
  problem: JobProblem | null;
  /** Whether the page shows no problem, whose panel would have the main action. */
  isCalm: boolean;
}) {
  const navigate = useNavigate();
  const { refusal } = useSession();
  const connection = useConnection();
  const zone = useZone();
  const { confirmAndRun, pause, runFromShortcut } = useJobActions((action) => {
    if (action === "remove") void navigate("/jobs");
  });

  const paused = job.status === "paused";
  const pausable = paused || job.status === "active";
  const triggerable = canTrigger(job);
  const subject = { kind: "job", id: job.id, name: job.name } as const;
  const path = jobPath(job);
  const toggleAction = paused ? "resume" : "pause";
  const toggle = () => pausable && confirmAndRun(toggleAction, job);
  const defineRefusal = refusalToDefine(refusal, job.target);
  const managed = job.managed_by && `Edit it in the file of the runner ${job.managed_by}.`;
  const declared = useDeclaration(job);
  const editRefusal = defineRefusal ?? managed ?? declared;
  usePageShortcuts({
    t: () => refusal("trigger") === null && triggerable && openWorkDialog({ action: "run", job }),
    p: () => refusal(toggleAction) === null && pausable && runFromShortcut(toggleAction, job),
    e: () => editRefusal === null && void navigate(`${path}/edit`),
  });

  const copy = async (format: string, text: string | Promise<string>) => {
    if (await copyText(await text)) notifications.show({ message: `Copied as ${format}` });
    else {
      notifications.show({
        color: "red",
        message: "Clipboard access is blocked. Copy from the Definition tab instead.",
      });
    }
  };

  return (
    <SubjectHeader
      kind="job"
      subject={job}
      title={jobTitle(job)}
      badge={<JobBadge job={job} waiting={problem?.onlyWaits ?? false} />}
      about={[
        job.description,
        job.schedule.description,
        TARGETS[kindOf(job.target)].summary(job.target),
      ]}
      facts={<JobFacts job={job} />}
    >
      <WorkButton action="run" job={job} primary={isCalm} disabled={!triggerable} />
      <Guarded reason={refusal(toggleAction)}>
        {(disabled) => (
          <Button
            variant="default"
            leftSection={
              paused ? (
                <IconPlayerPlay size={15} aria-hidden="true" />
              ) : (
                <IconPlayerPause size={15} aria-hidden="true" />
              )
            }
            disabled={disabled || !pausable}
            onClick={toggle}
          >
            {paused ? "Resume" : "Pause"}
          </Button>
        )}
      </Guarded>
      {job.schedule.at && pausable && (
        <Guarded reason={refusal("cancel")}>
          {(disabled) => (
            <Button
              variant="default"
              leftSection={<IconBan size={15} aria-hidden="true" />}
              disabled={disabled}
              onClick={() => confirmAndRun("end", job)}
            >
              Cancel
            </Button>
          )}
        </Guarded>
      )}
      <SilenceMenu
        target={{ kind: "job", id: job.id }}
        subjects={[{ kind: "job", name: job.name }]}
      />
      <Guarded reason={editRefusal}>
        {(disabled) => (
          <LinkButton
            variant="default"
            leftSection={<IconPencil size={15} aria-hidden="true" />}
            disabled={disabled}
            to={`${path}/edit`}
          >
            Edit
          </LinkButton>
        )}
      </Guarded>
      <Menu position="bottom-end" width={200}>
        <Menu.Target>
          <Button variant="default" px={8} aria-label="More">
            <IconDots size={16} aria-hidden="true" />
          </Button>
        </Menu.Target>
        <Menu.Dropdown>
          {refusal("trigger") === null && (
            <Menu.Item
              leftSection={<IconChecklist size={15} aria-hidden="true" />}
              disabled={!triggerable}
              onClick={() => openWorkDialog({ action: "mark", subjects: [subject] })}
            >
              Mark…
            </Menu.Item>
          )}
          {refusal("retry") === null && !problem?.repairable && (
            <Menu.Item
              leftSection={<IconTool size={15} aria-hidden="true" />}
              disabled={!triggerable}
              onClick={() => openWorkDialog({ action: "repair", jobs: [job] })}
            >
              Repair…
            </Menu.Item>
          )}
          {refusal("pause") === null && (
            <>
              <Menu.Item
                leftSection={<IconClockPause size={15} aria-hidden="true" />}
                disabled={!pausable}
                onClick={() =>
                  askForPauseEnd({
                    zone,
                    current: job.paused_until,
                    onPause: (until) => void pause(job, until),
                  })
                }
              >
                Pause until…
              </Menu.Item>
              <Menu.Item
                leftSection={<IconPlayerSkipForward size={15} aria-hidden="true" />}
                disabled={!job.next_fire_at || Boolean(job.skipped_fire_at)}
                onClick={() => confirmAndRun("skip", job)}
              >
                Skip next run
              </Menu.Item>
              <Menu.Divider />
            </>
          )}
          <Menu.Label>Copy as</Menu.Label>
          <Menu.Item
            leftSection={<IconCopy size={15} aria-hidden="true" />}
            onClick={() => void copy("curl", asCurl(job.definition, connection))}
          >
            curl
          </Menu.Item>
          <Menu.Item
            leftSection={<IconCopy size={15} aria-hidden="true" />}
            onClick={() => void copy("YAML", asYaml(job.definition))}
          >
            YAML
          </Menu.Item>
          <Menu.Item
            leftSection={<IconCopy size={15} aria-hidden="true" />}
            onClick={() => void copy("Python", asPython(job.definition, connection))}
          >
            Python
          </Menu.Item>
          {defineRefusal === null && (
            <>
              <Menu.Divider />
              <Menu.Item
                component={Link}
                to={`/jobs/new?from=${encodeURIComponent(job.name)}`}
                leftSection={<IconCopy size={15} aria-hidden="true" />}
              >
                Duplicate
              </Menu.Item>
              <Menu.Item
                component={Link}
                to={`/jobs/new?after=${encodeURIComponent(job.name)}`}
                leftSection={<IconCornerDownRight size={15} aria-hidden="true" />}
              >
                Run a job after this…
              </Menu.Item>
              <Menu.Item
                c="var(--bad)"
                leftSection={<IconTrash size={15} aria-hidden="true" />}
                onClick={() => confirmAndRun("remove", job)}
              >
                Delete
              </Menu.Item>
            </>
          )}
        </Menu.Dropdown>
      </Menu>
    </SubjectHeader>
  );
}

function JobBadge({ job, waiting }: { job: Job; waiting: boolean }) {
  const { health } = job;
  if (!health || health.state === "ended" || job.status === "paused")
    return <StatusBadge status={job.status} />;
  return waiting && health.summary === null ? (
    <StateBadge state="pending" />
  ) : (
    <HealthBadge health={health.state} condition={health} />
  );
}

function JobFacts({ job }: { job: Job }) {
  const runner = job.managed_by && (
    <Link className="link" to="/runners">
      {job.managed_by}
    </Link>
  );
  return (
    <>
      {job.next_fire_at && (
        <Fact label="Next run">
          <RelTime at={job.next_fire_at} />, <ClockTime at={job.next_fire_at} />
        </Fact>
      )}
      {runner && (
        <Fact
          label={
            job.status === "retired"
              ? "No longer scheduled in the file of the runner"
              : "Defined in the file of the runner"
          }
        >
          {runner}
        </Fact>
      )}
    </>
  );
}
