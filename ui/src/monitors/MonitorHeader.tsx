import { Button, Menu } from "@mantine/core";
import {
  IconBan,
  IconCopy,
  IconDots,
  IconPencil,
  IconPlayerPlay,
  IconTrash,
} from "@tabler/icons-react";
import { Link, useNavigate } from "react-router";
import { SilenceMenu } from "../alerts/SilenceMenu";
import type { MonitorOut } from "../api/schema";
import { useSession } from "../api/session";
import { confirmShortcut } from "../components/confirmShortcut";
import { Guarded } from "../components/Guarded";
import { HealthBadge } from "../components/HealthBadge";
import { LinkButton } from "../components/LinkButton";
import { PauseNote } from "../components/PauseNote";
import { usePageShortcuts } from "../components/shortcuts";
import { monitorPath } from "../lib/paths";
import { SubjectHeader } from "../subject/SubjectHeader";
import { WorkButton } from "../work/WorkButton";
import { MISSES_UNNOTICED } from "./labels";
import { MonitorFacts } from "./MonitorState";
import { PauseMenu } from "./PauseMenu";
import { useMonitorActions } from "./useMonitorActions";

/** The header of a monitor's page, with its name, health and actions. */
export function MonitorHeader({ monitor }: { monitor: MonitorOut }) {
  const navigate = useNavigate();
  const { refusal } = useSession();
  const { pause, explainPause, resume, askToCancel, askToRemove } = useMonitorActions(
    monitor,
    () => void navigate("/monitors"),
  );
  const paused = monitor.status === "paused";
  // Cancelling a lost run ends the alert about it.
  const lost = monitor.health === "down" ? (monitor.condition?.lost_runs.length ?? 0) : 0;
  const runs = monitor.runs.length + lost;
  const editRoute = `${monitorPath(monitor)}/edit`;
  const toggleRefusal = refusal(paused ? "resume" : "pause");
  usePageShortcuts({
    p: () =>
      toggleRefusal === null &&
      (paused
        ? confirmShortcut("Resume", monitor.name, "Its runs are expected again.", () =>
            resume.mutate(),
          )
        : confirmShortcut("Pause", monitor.name, "It raises no alerts while it is paused.", () =>
            pause.mutate(null),
          )),
    e: () => refusal("define") === null && void navigate(editRoute),
  });
  return (
    <>
      <SubjectHeader
        kind="monitor"
        subject={monitor}
        title={monitor.title || monitor.name}
        badge={<HealthBadge health={monitor.health} condition={monitor.condition} />}
        about={[
          monitor.title && monitor.name,
          monitor.description,
          monitor.schedule?.description ?? "No schedule",
          monitor.schedule ? null : MISSES_UNNOTICED,
        ]}
        facts={<MonitorFacts monitor={monitor} />}
      >
        {runs > 0 && (
          <Guarded reason={refusal("cancel")}>
            {(disabled) => (
              <Button
                variant="default"
                leftSection={<IconBan size={15} aria-hidden="true" />}
                disabled={disabled}
                onClick={askToCancel}
              >
                {runs > 1 ? "Cancel runs" : "Cancel run"}
              </Button>
            )}
          </Guarded>
        )}
        {(monitor.schedule?.cron || monitor.schedule?.oncalendar) && (
          <WorkButton
            action="mark"
            subjects={[{ kind: "monitor", id: monitor.id, name: monitor.name }]}
          />
        )}
        <Guarded reason={toggleRefusal}>
          {(disabled) =>
            paused ? (
              <Button
                leftSection={<IconPlayerPlay size={15} aria-hidden="true" />}
                disabled={disabled}
                loading={resume.isPending}
                onClick={() => resume.mutate()}
              >
                Resume
              </Button>
            ) : (
              <PauseMenu
                disabled={disabled}
                pending={pause.isPending}
                onPause={(until) => pause.mutate(until)}
              />
            )
          }
        </Guarded>
        <SilenceMenu
          target={{ kind: "monitor", id: monitor.id }}
          subjects={[{ kind: "monitor", name: monitor.name }]}
        />
        <Guarded reason={refusal("define")}>
          {(disabled) => (
            <LinkButton
              variant="default"
              leftSection={<IconPencil size={15} aria-hidden="true" />}
              disabled={disabled}
              to={editRoute}
            >
              Edit
            </LinkButton>
          )}
        </Guarded>
        {refusal("define") === null && (
          <Menu position="bottom-end" width={180}>
            <Menu.Target>
              <Button variant="default" px={8} aria-label="More">
                <IconDots size={16} aria-hidden="true" />
              </Button>
            </Menu.Target>
            <Menu.Dropdown>
              <Menu.Item
                component={Link}
                to={`/monitors/new?from=${encodeURIComponent(monitor.name)}`}
                leftSection={<IconCopy size={15} aria-hidden="true" />}
              >
                Duplicate
              </Menu.Item>
              <Menu.Item
                c="var(--bad)"
                leftSection={<IconTrash size={15} aria-hidden="true" />}
                onClick={askToRemove}
              >
                Delete
              </Menu.Item>
            </Menu.Dropdown>
          </Menu>
        )}
      </SubjectHeader>
      {paused && (
        <PauseNote
          kind="monitor"
          id={monitor.id}
          onNote={(note, onSuccess) => explainPause.mutate(note, { onSuccess })}
        />
      )}
    </>
  );
}
