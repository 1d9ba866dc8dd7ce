import { Button, Menu, Modal } from "@mantine/core";
import { IconChevronDown, IconTool } from "@tabler/icons-react";
import { lazy, Suspense, useEffect, useRef, useState } from "react";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { SkeletonLines } from "../components/Panel";
import type { JobRef } from "../components/useJobActions";

const MAX_JOBS_OFFERED = 10;

// The overview offers repairs too, and must stay small.
const RepairForm = lazy(() => import("./RepairForm"));

/** A repair that succeeds removes its button, and the focus needs another place. */
function focusPage(): void {
  document.getElementById("content")?.focus({ preventScroll: true });
}

const passFocusOnRemoval = (button: HTMLButtonElement | null) => () => {
  if (document.activeElement === button) focusPage();
};

/**
 * The dialog that repairs a job. Render `dialog` even without a button: a repair that succeeds
 * removes the button while the dialog shows the result.
 */
export function useRepair() {
  const [job, setJob] = useState<JobRef | null>(null);
  const [opened, setOpened] = useState(false);
  const opener = useRef<Element>(null);
  const close = () => setOpened(false);
  useEffect(() => {
    if (!opened && opener.current?.isConnected === false) focusPage();
  }, [opened]);
  return {
    open(chosen: JobRef) {
      opener.current = document.activeElement;
      setJob(chosen);
      setOpened(true);
    },
    dialog: (
      <Modal opened={opened} onClose={close} title={`Repair ${job?.name}`} size={560}>
        <Suspense fallback={<SkeletonLines count={4} />}>
          {job && <RepairForm jobId={job.id} onClose={close} />}
        </Suspense>
      </Modal>
    ),
  };
}

/** Opens the repair of a job. With several jobs it is a menu, and without any it is absent. */
export function RepairButton({
  jobs,
  primary = false,
  onOpen,
}: {
  jobs: readonly JobRef[];
  primary?: boolean;
  onOpen: (job: JobRef) => void;
}) {
  const { refusal } = useSession();
  const [first] = jobs;
  if (!first) return null;
  const look = {
    variant: primary ? "filled" : "default",
    leftSection: <IconTool size={15} aria-hidden="true" />,
  };
  return (
    <Guarded reason={refusal("retry")}>
      {(disabled) =>
        jobs.length === 1 ? (
          <Button
            {...look}
            ref={passFocusOnRemoval}
            disabled={disabled}
            aria-label={`Repair ${first.name}`}
            onClick={() => onOpen(first)}
          >
            Repair
          </Button>
        ) : (
          <Menu position="bottom-end" width={240} disabled={disabled}>
            <Menu.Target>
              <Button
                {...look}
                rightSection={<IconChevronDown size={13} aria-hidden="true" />}
                disabled={disabled}
              >
                Repair
              </Button>
            </Menu.Target>
            <Menu.Dropdown>
              {jobs.slice(0, MAX_JOBS_OFFERED).map((job) => (
                <Menu.Item key={job.id} className="wrap" onClick={() => onOpen(job)}>
                  {job.name}
                </Menu.Item>
              ))}
              {jobs.length > MAX_JOBS_OFFERED && (
                <Menu.Label>Repair the others from their pages.</Menu.Label>
              )}
            </Menu.Dropdown>
          </Menu>
        )
      }
    </Guarded>
  );
}
