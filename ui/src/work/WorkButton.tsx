import { Button } from "@mantine/core";
import { IconChecklist, IconPlayerTrackNext, IconTool } from "@tabler/icons-react";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { focusPage, openWorkDialog, type WorkRequest } from "./dialog";

const ACTIONS = {
  run: { text: "Run…", Icon: IconPlayerTrackNext, permission: "trigger" },
  repair: { text: "Repair…", Icon: IconTool, permission: "retry" },
  mark: { text: "Mark…", Icon: IconChecklist, permission: "trigger" },
} as const;

const passFocusOnRemoval = (button: HTMLButtonElement | null) => () => {
  if (document.activeElement === button) focusPage();
};

type Props = WorkRequest & {
  label?: string;
  /** What it applies to, for screen readers, where a page has several such buttons. */
  of?: string;
  primary?: boolean;
  disabled?: boolean;
};

/** Opens the dialog of Run, Repair or Mark. */
export function WorkButton({ label, of, primary, disabled, ...request }: Props) {
  const { refusal } = useSession();
  const { text, Icon, permission } = ACTIONS[request.action];
  return (
    <Guarded reason={refusal(permission)}>
      {(refused) => (
        <Button
          ref={passFocusOnRemoval}
          variant={primary ? "filled" : "default"}
          leftSection={<Icon size={15} aria-hidden="true" />}
          disabled={refused || disabled}
          aria-label={of && text.replace("…", ` ${of}`)}
          onClick={() => openWorkDialog(request)}
        >
          {label ?? text}
        </Button>
      )}
    </Guarded>
  );
}
