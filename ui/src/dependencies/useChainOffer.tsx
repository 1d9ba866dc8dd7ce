import { Modal } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import type { JobOut } from "../api/schema";
import { useSession } from "../api/session";
import { jobTitle } from "../jobs/title";
import { dependenciesQuery } from "./query";
import { TriggerChain } from "./TriggerChain";

/** Asks whether to run the whole chain, before a scheduled job with children is triggered. */
export function useChainOffer({
  repairable = false,
  onTriggerAlone,
  onStarted,
}: {
  repairable?: boolean;
  onTriggerAlone: (job: JobOut) => void;
  onStarted?: (job: JobOut) => void;
}) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const [parent, setParent] = useState<JobOut>();
  const [opened, { open, close }] = useDisclosure();

  /** Opens the dialog, or calls `withoutChain` if there is no chain to offer. */
  async function offer(job: JobOut, withoutChain = onTriggerAlone): Promise<void> {
    // The children of a job without a schedule follow its triggers.
    const mayLeadChain = job.next_fire_at !== null && refusal("retry") === null;
    const links = mayLeadChain
      ? await client.fetchQuery({ ...dependenciesQuery(job), retry: false }).catch(() => null)
      : null;
    if (!links?.children.length) return withoutChain(job);
    setParent(job);
    open();
  }

  const dialog = (
    <Modal opened={opened} onClose={close} title={parent && `Trigger ${jobTitle(parent)}`}>
      {parent && (
        <TriggerChain
          key={parent.id}
          job={parent}
          repairable={repairable}
          onDone={() => {
            close();
            onStarted?.(parent);
          }}
          onTriggerAlone={() => {
            close();
            onTriggerAlone(parent);
          }}
        />
      )}
    </Modal>
  );
  return { offer, dialog };
}
