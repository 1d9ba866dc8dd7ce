import { Button, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useState } from "react";
import type { Outcome } from "../bulk/requests";
import { count, describeSelection } from "../lib/text";
import { openWorkDialog } from "./dialog";
import { type Entry, groupEntries, jobOf } from "./entries";
import type { Named } from "./requests";
import { type Times, TimesChoice } from "./TimesChoice";
import "./work.css";

interface Question {
  /** The result of the pause's dry run. */
  expected: readonly Outcome[];
  until?: string;
  onPause: (times: Times) => void;
}

/** Asks what is to become of the runs that fall into a job's pause. */
export function askAboutTimes(job: Named, question: Question): void {
  modals.closeAll(); // A second click must not put another dialog behind this one.
  modals.open({ title: `Pause ${job.name}`, children: <TimesForm {...question} /> });
}

function TimesForm({ expected, until, onPause }: Question) {
  const [times, setTimes] = useState<Times>("owed");
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        modals.closeAll();
        onPause(times);
      }}
    >
      <TimesChoice expected={expected} until={until} value={times} onChange={setTimes} />
      <Button type="submit" size="md">
        Pause
      </Button>
    </form>
  );
}

/** Offers to run or skip the times that resumed jobs owe. Either choice is previewed first. */
export function offerOwed(owed: readonly Entry[]): void {
  const subjects = groupEntries(owed).map(([first]) => jobOf(first));
  const choose = (request: Parameters<typeof openWorkDialog>[0]) => () => {
    modals.closeAll();
    openWorkDialog(request);
  };
  modals.open({
    title: `${count(owed.length, "run")} of ${describeSelection(subjects, "job")} fell in the pause`,
    children: (
      <div className="grid">
        <Text size="sm">
          Resuming does not start this work. Run it only if nobody has done it in another way. Until
          you decide, it stays under Undone work.
        </Text>
        <div className="work-actions">
          <Button onClick={choose({ action: "repair", jobs: subjects, owed: true })}>Run…</Button>
          <Button
            variant="default"
            onClick={choose({ action: "mark", subjects, status: "skipped", owed: true })}
          >
            Skip…
          </Button>
          <Button variant="default" onClick={() => modals.closeAll()}>
            Decide later
          </Button>
        </div>
      </div>
    ),
  });
}
