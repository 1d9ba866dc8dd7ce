import { IconPlus } from "@tabler/icons-react";
import { useConnection, useSession } from "../api/session";
import { Code } from "../components/Code";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { execCommand } from "./snippets";

/** The empty state for a namespace without monitors, with ways to create the first one. */
export function FirstMonitor() {
  const { refusal } = useSession();
  const connection = useConnection();
  return (
    <section className="panel" style={{ padding: "22px 22px 24px" }} aria-label="Get started">
      <h2 style={{ margin: "0 0 4px" }}>No monitors yet</h2>
      <p className="dim" style={{ margin: "0 0 14px", maxWidth: 580 }}>
        A monitor watches a cron job, a backup or any other program that runs elsewhere. Tocsin
        alerts you when it fails or does not report on time.
      </p>
      <div style={{ marginBottom: 18 }}>
        <Guarded reason={refusal("define")}>
          {(disabled) => (
            <LinkButton
              to="/start/monitor"
              leftSection={<IconPlus size={15} aria-hidden="true" />}
              disabled={disabled}
            >
              New monitor
            </LinkButton>
          )}
        </Guarded>
      </div>
      <p className="dim" style={{ margin: "0 0 6px" }}>
        Or put this before the command of a cron job; the monitor is created automatically:
      </p>
      <Code
        wrap
        text={`${execCommand(connection)} --monitor nightly-backup --cron "0 2 * * *" -- /opt/backup.sh`}
        label="Command to create a monitor"
      />
    </section>
  );
}
