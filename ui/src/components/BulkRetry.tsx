import { Button, Modal, NativeSelect } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { notifications } from "@mantine/notifications";
import { IconAlertTriangle, IconRefresh } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { type ReactNode, useId, useState } from "react";
import { Link } from "react-router";
import { messageOf } from "../api/problem";
import { queryKeys } from "../api/queries";
import type { RetriesOut } from "../api/schema";
import { useSession } from "../api/session";
import { count } from "../lib/text";
import { formatDuration } from "../lib/time";
import { ErrorNote } from "./ErrorNote";
import { Guarded } from "./Guarded";
import { SkeletonLines } from "./Panel";
import { RepeatUncertain } from "./RepeatUncertain";

/** Values are milliseconds between two retries. */
const PACES = [
  { value: "100", label: "10 per second" },
  { value: "1000", label: "1 per second" },
  { value: "10000", label: "1 every 10 seconds" },
  { value: "60000", label: "1 per minute" },
];

/** A selection of failed executions, and the request that counts or retries them. */
export interface RetryChoice {
  label: string;
  send: (options: {
    interval: string;
    dry_run: boolean;
    repeat_uncertain: boolean;
  }) => Promise<RetriesOut>;
}

interface RetryPlan {
  /** The first choice includes the others. */
  choices: RetryChoice[];
  /** Describes the executions that the first choice matches, without a full stop. */
  describe: (found: RetriesOut) => string;
  /** The message to show if no execution matches. */
  empty: string;
}

/** A button for a paced bulk retry. `plan` is called each time its dialog opens. */
export function BulkRetry({ label, plan }: { label: string; plan: () => RetryPlan }) {
  const { refusal } = useSession();
  const [opened, { open, close }] = useDisclosure();
  return (
    <>
      <Guarded reason={refusal("retry")}>
        {(disabled) => (
          <Button
            variant="default"
            leftSection={<IconRefresh size={15} aria-hidden="true" />}
            disabled={disabled}
            onClick={open}
          >
            {label}
          </Button>
        )}
      </Guarded>
      <Modal opened={opened} onClose={close} title="Retry failed executions">
        <RetryForm plan={plan} onDone={close} />
      </Modal>
    </>
  );
}

function RetryForm({ plan, onDone }: { plan: () => RetryPlan; onDone: () => void }) {
  const client = useQueryClient();
  const [{ choices, describe, empty }] = useState(plan);
  const [pace, setPace] = useState("1000");
  const interval = `${pace}ms`;
  const [repeatUncertain, setRepeatUncertain] = useState(false);
  const countAll = (repeat_uncertain: boolean) =>
    Promise.all(
      choices.map(async (choice) => ({
        choice,
        ...(await choice.send({ interval, dry_run: true, repeat_uncertain })),
      })),
    );
  const counts = useQuery({
    queryKey: ["bulk-retry", useId()],
    queryFn: async () => {
      const usual = await countAll(false);
      const uncertain = usual[0]?.uncertain ?? 0;
      return { usual, uncertain, withUncertain: uncertain > 0 ? await countAll(true) : usual };
    },
    gcTime: 0,
  });
  const retry = useMutation({
    mutationFn: (choice: RetryChoice) =>
      choice.send({ interval, dry_run: false, repeat_uncertain: repeatUncertain }),
    onSuccess: (result) => {
      onDone();
      showResultToast(result);
    },
    onError: (error) =>
      notifications.show({ color: "red", title: "Could not retry", message: messageOf(error) }),
    onSettled: () => client.invalidateQueries({ queryKey: [queryKeys.executions] }),
  });
  if (counts.error) return <ErrorNote error={counts.error} retry={() => void counts.refetch()} />;
  if (!counts.data) return <SkeletonLines count={4} />;
  const { usual, uncertain, withUncertain } = counts.data;
  const selected = repeatUncertain ? withUncertain : usual;
  const [all] = selected;
  const [everything] = withUncertain;
  if (!all || !everything?.found)
    return <p>{empty} Retries that succeeded or are in progress are not repeated.</p>;
  return (
    <div className="grid">
      <div className="wrap">
        {describe(everything)}.{all.more && " More remain; retry again afterwards."} Each retry
        sends its original scheduled time, oldest first. Children wait until their parents have done
        that period.
      </div>
      {uncertain > 0 && (
        <RepeatUncertain
          periods={uncertain}
          checked={repeatUncertain}
          onChange={setRepeatUncertain}
        />
      )}
      {all.at_most_once > 0 && (
        <Warning>
          At-most-once delivery applies to {count(all.at_most_once, "retry", "retries")}. The target
          may have processed these already.
        </Warning>
      )}
      {all.left_out > 0 && (
        <Warning>
          Jobs that do not allow overlap have a limited queue, so{" "}
          {all.left_out.toLocaleString("en")} of these cannot be retried yet. Retry again when the
          others have finished.
        </Warning>
      )}
      <NativeSelect
        label="Pace"
        description={`Starting them takes about ${formatDuration(Math.max(1_000, (all.found - all.left_out) * Number(pace)))}.`}
        data={PACES}
        value={pace}
        onChange={(event) => setPace(event.currentTarget.value)}
      />
      {selected.map(({ choice, found, left_out }) => (
        <Button
          key={choice.label}
          size="md"
          variant={choice === all.choice ? "filled" : "default"}
          disabled={found === left_out || retry.isPending}
          loading={retry.isPending && retry.variables === choice}
          onClick={() => retry.mutate(choice)}
        >
          {choice.label} ({left_out > 0 && `${(found - left_out).toLocaleString("en")} of `}
          {found.toLocaleString("en")})
        </Button>
      ))}
    </div>
  );
}

function Warning({ children }: { children: ReactNode }) {
  return (
    <div className="note warn">
      <IconAlertTriangle size={17} className="tone-warn" aria-hidden="true" />
      <div>{children}</div>
    </div>
  );
}

function showResultToast({ started, left_out, more }: RetriesOut): void {
  const incomplete = left_out > 0 || more;
  notifications.show({
    autoClose: incomplete ? false : 8_000,
    ...(incomplete && { color: "yellow" }),
    title: `${count(started, "retry", "retries")} scheduled`,
    message: (
      <>
        {left_out > 0 && `${left_out} not scheduled because the queue is full. `}
        {incomplete && "Retry again when these have finished. "}
        <Link className="link" to="/executions">
          View executions
        </Link>
      </>
    ),
  });
}
