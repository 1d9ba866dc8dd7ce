import { Button } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useState } from "react";
import { serverTime } from "../lib/clock";
import { DAY, MINUTE } from "../lib/time";
import { InstantInput } from "./DateInput";

interface Props {
  zone: string;
  onPause: (until: string) => void;
  /** The end of the pause that is in effect. */
  current?: string | null;
}

/** Opens a dialog for the time at which a job's or monitor's pause ends. */
export function askForPauseEnd(props: Props): void {
  modals.open({ title: "Pause until", children: <PauseEndForm {...props} /> });
}

function PauseEndForm({ zone, onPause, current }: Props) {
  const tomorrow = Math.floor((serverTime.now() + DAY) / MINUTE) * MINUTE;
  const [until, setUntil] = useState(current ?? new Date(tomorrow).toISOString());
  const isValid = Date.parse(until) > serverTime.now();
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (!isValid) return;
        modals.closeAll();
        onPause(until);
      }}
    >
      <InstantInput
        data-autofocus
        label="Date and time"
        description={zone}
        value={until}
        zone={zone}
        error={!isValid && "Choose a time in the future."}
        onChange={setUntil}
      />
      <Button type="submit" mt={14}>
        Pause
      </Button>
    </form>
  );
}
