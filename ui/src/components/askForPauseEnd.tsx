import { Button, TextInput } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useState } from "react";
import { serverTime } from "../lib/clock";
import { DAY, fromWallTime, toWallTime } from "../lib/time";

/** Opens a dialog for the time at which a job's or monitor's pause ends. */
export function askForPauseEnd(zone: string, onPause: (until: string) => void): void {
  modals.open({ title: "Pause until", children: <PauseEndForm zone={zone} onPause={onPause} /> });
}

function PauseEndForm({ zone, onPause }: { zone: string; onPause: (until: string) => void }) {
  const [wall, setWall] = useState(() => toWallTime(serverTime.now() + DAY, zone).slice(0, 16));
  const at = fromWallTime(wall, zone);
  const past = !Number.isNaN(at) && at <= serverTime.now();
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (Number.isNaN(at) || past) return;
        modals.closeAll();
        onPause(new Date(at).toISOString());
      }}
    >
      <TextInput
        data-autofocus
        type="datetime-local"
        label="Date and time"
        description={zone}
        value={wall}
        error={past ? "Choose a time in the future." : undefined}
        onChange={(event) => setWall(event.currentTarget.value)}
      />
      <Button type="submit" mt={14}>
        Pause
      </Button>
    </form>
  );
}
