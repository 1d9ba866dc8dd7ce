import { Button, Menu } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import {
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
  IconX,
} from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link, useNavigate } from "react-router";
import { Links } from "../alerts/Links";
import { SilenceMenu } from "../alerts/SilenceMenu";
import { useConnection, useSession } from "../api/session";
import { askForPauseEnd } from "../components/askForPauseEnd";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { StatusBadge } from "../components/State";
import { usePageShortcuts } from "../components/shortcuts";
import { useJobActions } from "../components/useJobActions";
import { canTrigger } from "../jobs/query";
import { jobTitle } from "../jobs/title";
import { copyText } from "../lib/copy";
import type { Job } from "../lib/definition";
import { asCurl, asPython, asYaml } from "../lib/export";
import { useZone } from "../lib/prefs";
import { refusalToDefine } from "../targets/permissions";
import { openWorkDialog } from "../work/dialog";
import { choicesQuery } from "../work/requests";
import { WorkButton } from "../work/WorkButton";
import { useDeclaration } from "./useDeclaration";

/** The header of a job's page, with its name, status and actions. */
export function JobHeader({ job }: { job: Job }) {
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
  // A repair omits paused jobs.
  const mayRepair = triggerable && !paused;
  const { data: choices } = useQuery({ ...choicesQuery(job.id), enabled: mayRepair });
  const repairable =
    mayRepair &&
    (job.failing_since !== null || Boolean(choices?.some((choice) => choice.preselected)));
  const path = `/jobs/${encodeURIComponent(job.name)}`;
  const toggleAction = paused ? "resume" : "pause";
  const toggle = () => pausable && confirmAndRun(toggleAction, [job]);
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
    <div className="page-head">
      <div className="grow" style={{ minWidth: 240 }}>
        <h1 style={{ display: "flex", gap: "4px 10px", alignItems: "center", flexWrap: "wrap" }}>
          {jobTitle(job)}
          <span style={{ fontSize: "0.8125rem" }}>
            {job.status === "active" && job.failing_since ? (
              <span className="state tone-bad" data-status="failing">
                <IconX size={14} stroke={2.25} aria-hidden="true" />
                Failing
              </span>
            ) : (
              <StatusBadge status={job.status} />
            )}
          </span>
          {job.tags.map((tag) => (
            <Link key={tag} className="tag" to={`/jobs?tag=${encodeURIComponent(tag)}`}>
              {tag}
            </Link>
          ))}
        </h1>
        <div className="dim">{job.description || job.schedule.description}</div>
        {job.managed_by && job.status !== "retired" && (
          <div className="dim">
            Defined in the file of the runner <Link to="/runners">{job.managed_by}</Link>
          </div>
        )}
        {(job.links || job.owner) && (
          <div className="subject-links">
            <Links links={job.links ?? []} />
            {job.owner && <span className="dim wrap">Owner: {job.owner}</span>}
          </div>
        )}
      </div>
      <div className="actions">
        {repairable && <WorkButton action="repair" jobs={[job]} of={job.name} primary />}
        <WorkButton action="run" job={job} primary={!repairable} disabled={!triggerable} />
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
            {refusal("retry") === null && !repairable && (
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
                  onClick={() => askForPauseEnd(zone, (until) => void pause([job], until))}
                >
                  Pause until…
                </Menu.Item>
                <Menu.Item
                  leftSection={<IconPlayerSkipForward size={15} aria-hidden="true" />}
                  disabled={!job.next_fire_at || Boolean(job.skipped_fire_at)}
                  onClick={() => confirmAndRun("skip", [job])}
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
                  onClick={() => confirmAndRun("remove", [job])}
                >
                  Delete
                </Menu.Item>
              </>
            )}
          </Menu.Dropdown>
        </Menu>
      </div>
    </div>
  );
}
