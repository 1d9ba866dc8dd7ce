import { Menu } from "@mantine/core";
import {
  IconCopy,
  IconPencil,
  IconPlayerPause,
  IconPlayerPlay,
  IconPlayerSkipForward,
  IconPlayerTrackNext,
  IconTrash,
} from "@tabler/icons-react";
import { useEffect, useRef } from "react";
import { Link } from "react-router";
import type { JobOut } from "../api/schema";
import { useSession } from "../api/session";
import { type JobAction, PERMISSIONS } from "../components/useJobActions";
import { jobPath } from "../lib/paths";
import { refusalToDefine } from "../targets/permissions";
import { canTrigger } from "./query";

export interface MenuTarget {
  job: JobOut;
  button: HTMLElement;
}

/** A job's action menu. All rows share one, which is placed at the button that opened it. */
export function RowMenu({
  opened,
  onClose,
  onAction,
}: {
  opened: MenuTarget;
  onClose: () => void;
  onAction: (action: JobAction, job: JobOut) => void;
}) {
  const { refusal } = useSession();
  const refuses = (action: JobAction) => refusal(PERMISSIONS[action]) !== null;
  const { job, button } = opened;
  const skip = job.skipped_fire_at ? "unskip" : "skip";
  const box = useRef(button.getBoundingClientRect()).current;
  useEffect(() => {
    button.setAttribute("aria-expanded", "true");
    return () => button.removeAttribute("aria-expanded");
  }, [button]);
  const close = () => {
    onClose();
    // Return the focus to the button, so that a dialog that opens next also restores it there.
    requestAnimationFrame(() => button.isConnected && button.focus());
  };
  const act = (action: JobAction) =>
    requestAnimationFrame(() => setTimeout(() => onAction(action, job)));
  return (
    <Menu opened onChange={(open) => !open && close()} position="bottom-end" width={190}>
      <Menu.Target>
        <span
          aria-hidden="true"
          style={{
            position: "absolute",
            left: box.left + window.scrollX,
            top: box.top + window.scrollY,
            width: box.width,
            height: box.height,
            pointerEvents: "none",
          }}
        />
      </Menu.Target>
      <Menu.Dropdown aria-label={`Actions for ${job.name}`}>
        {refuses("trigger") && refuses("pause") && <Menu.Label>{refusal("pause")}</Menu.Label>}
        <Menu.Item
          leftSection={<IconPlayerTrackNext size={15} aria-hidden="true" />}
          disabled={refuses("trigger") || !canTrigger(job)}
          onClick={() => act("trigger")}
        >
          Run…
        </Menu.Item>
        {job.status === "paused" ? (
          <Menu.Item
            leftSection={<IconPlayerPlay size={15} aria-hidden="true" />}
            disabled={refuses("resume")}
            onClick={() => act("resume")}
          >
            Resume
          </Menu.Item>
        ) : (
          <Menu.Item
            leftSection={<IconPlayerPause size={15} aria-hidden="true" />}
            disabled={refuses("pause") || job.status !== "active"}
            onClick={() => act("pause")}
          >
            Pause
          </Menu.Item>
        )}
        <Menu.Item
          leftSection={<IconPlayerSkipForward size={15} aria-hidden="true" />}
          disabled={refuses(skip) || !(job.next_fire_at || job.skipped_fire_at)}
          onClick={() => act(skip)}
        >
          {job.skipped_fire_at ? "Do not skip" : "Skip next run"}
        </Menu.Item>
        {refusalToDefine(refusal, job.target) === null && (
          <>
            <Menu.Divider />
            <Menu.Item
              leftSection={<IconPencil size={15} aria-hidden="true" />}
              component={Link}
              to={`${jobPath(job)}/edit`}
              disabled={Boolean(job.managed_by)}
            >
              Edit
            </Menu.Item>
            <Menu.Item
              leftSection={<IconCopy size={15} aria-hidden="true" />}
              component={Link}
              to={`/jobs/new?from=${encodeURIComponent(job.name)}`}
            >
              Duplicate
            </Menu.Item>
            <Menu.Divider />
            <Menu.Item
              c="var(--bad)"
              leftSection={<IconTrash size={15} aria-hidden="true" />}
              onClick={() => act("remove")}
            >
              Delete
            </Menu.Item>
          </>
        )}
      </Menu.Dropdown>
    </Menu>
  );
}
