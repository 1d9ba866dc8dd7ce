import { Button, Menu } from "@mantine/core";
import { IconChevronDown, IconPlayerPause } from "@tabler/icons-react";
import { askForPauseEnd } from "../components/askForPauseEnd";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { pausePresets } from "./pauses";

/** A menu that pauses a monitor until a time, or indefinitely. */
export function PauseMenu({
  disabled,
  pending,
  onPause,
}: {
  disabled: boolean;
  pending: boolean;
  onPause: (until: string | null) => void;
}) {
  const zone = useZone();
  return (
    <Menu position="bottom-end" width={220}>
      <Menu.Target>
        <Button
          variant="default"
          disabled={disabled}
          loading={pending}
          leftSection={<IconPlayerPause size={15} aria-hidden="true" />}
          rightSection={<IconChevronDown size={13} aria-hidden="true" />}
        >
          Pause
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        {pausePresets(serverTime.now(), zone).map((preset) => (
          <Menu.Item key={preset.label} onClick={() => onPause(preset.until)}>
            {preset.label}
          </Menu.Item>
        ))}
        <Menu.Item onClick={() => askForPauseEnd({ zone, onPause })}>Custom…</Menu.Item>
      </Menu.Dropdown>
    </Menu>
  );
}
