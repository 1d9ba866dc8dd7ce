import { Button } from "@mantine/core";
import { IconChecklist, IconPlayerTrackNext, IconTool } from "@tabler/icons-react";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { type Action, MARK, type RequiredScope } from "../lib/permissions";
import { focusPage, openWorkDialog, type WorkRequest } from "./dialog";

const ACTIONS: Record<
  WorkRequest["action"],
  { text: string; Icon: typeof IconTool; needs: [Action, RequiredScope?] }
> = {
  run: { text: "Run…", Icon: IconPlayerTrackNext, needs: ["trigger"] },
  repair: { text: "Repair…", Icon: IconTool, needs: ["retry"] },
  mark: { text: "Mark…", Icon: IconChecklist, needs: MARK },
};

const passFocusOnRemoval = (button: HTMLButtonElement | null) => () => {
  if (document.activeElement === button) focusPage();
};

type Props = WorkRequest & {
  label?: string;
  /** What it applies to, for screen readers, where a page has several such buttons. */
  of?: string;
  primary?: boolean;
  small?: boolean;
  disabled?: boolean;
};

/** Opens the dialog of Run, Repair or Mark. */
export function WorkButton({ label, of, primary, small, disabled, ...request }: Props) {
  const { refusal } = useSession();
  const { text, Icon, needs } = ACTIONS[request.action];
  return (
    <Guarded reason={refusal(needs[0], needs[1])}>
      {(refused) => (
        <Button
          ref={passFocusOnRemoval}
          variant={primary ? "filled" : "default"}
          {...(small && { size: "compact-sm" })}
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
