import { Button, TextInput } from "@mantine/core";
import { useState } from "react";
import { Code } from "../components/Code";
import { Section } from "../forms";
import { BASE, SERVER_URL } from "../lib/base";
import { CreateKey, usePingKey } from "./PingKey";
import { useProgress } from "./starts";

/** The key's name begins the names of monitors, so it has their characters and leaves room. */
const NAME = /^[a-z0-9][a-z0-9._-]{0,39}$/;
const NAME_RULE =
  "Use 1 to 40 lowercase letters, digits, dots, hyphens or underscores, starting with a letter or digit.";

/** Creates a key for an application that has Sentry's SDK, and shows it as a DSN. */
export function SentrySetup() {
  const { continueTo } = useProgress();
  const key = usePingKey();
  const [name, setName] = useState("");
  const [error, setError] = useState<string>();
  return (
    <>
      <div className="panel">
        <Section title="Changing the DSN sends errors nowhere" plain>
          <p style={{ marginBottom: 0 }}>
            Tocsin accepts only the check-ins of scheduled tasks, and discards everything else. An
            application that keeps its errors in Sentry keeps its DSN, and sends a copy of its
            check-ins to this one, as{" "}
            <a
              className="link"
              href={`${BASE}/manual/docs/guides/sentry.md`}
              target="_blank"
              rel="noreferrer"
            >
              the manual
            </a>{" "}
            shows.
          </p>
        </Section>
        <Section
          title="Set the DSN"
          description="For Laravel, Sidekiq, Node.js, Oban and others that have Sentry's SDK. Turn on its cron monitoring, and each task gets a monitor at its first run."
          plain
        >
          {key.data ? (
            <Dsn secret={key.data.key} />
          ) : (
            <form
              noValidate
              onSubmit={(event) => {
                event.preventDefault();
                if (NAME.test(name.trim())) key.mutate(name.trim());
                else setError(NAME_RULE);
              }}
            >
              <TextInput
                maw={460}
                label="Application name"
                description="Names the key and its monitors, as in shop-cleanup. Give each application its own."
                placeholder="shop"
                required
                autoCapitalize="none"
                spellCheck={false}
                value={name}
                error={error}
                onChange={(event) => {
                  setName(event.currentTarget.value);
                  setError(undefined);
                }}
              />
              <CreateKey creation={key} />
            </form>
          )}
        </Section>
      </div>
      <div className="start-actions">
        <Button
          size="sm"
          variant={key.data ? "filled" : "default"}
          onClick={() => continueTo("alert", { source: key.data?.name })}
        >
          Continue
        </Button>
      </div>
    </>
  );
}

function Dsn({ secret }: { secret: string }) {
  // The SDKs require a project number, which means nothing to Tocsin.
  const dsn = `${SERVER_URL.replace("://", `://${secret}@`)}/1`;
  return (
    <div className="grid" style={{ gap: 10 }}>
      <div role="status">
        <strong>This DSN is a secret,</strong> unlike Sentry's, and is shown only once. Never put it
        in a browser or a mobile application.
      </div>
      <Code wrap text={`SENTRY_DSN=${dsn}`} label="DSN" />
      <div className="dim">
        Check-ins from the environments development, dev, local, test and testing are ignored.
      </div>
    </div>
  );
}
