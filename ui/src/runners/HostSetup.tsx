import { Button, Select, Stack, Switch, TagsInput, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "../api/client";
import { Code } from "../components/Code";
import { ErrorNote } from "../components/ErrorNote";
import { RelTime } from "../components/Time";
import { SERVER_URL } from "../lib/base";

export const LABELS_HINT =
  "The runner receives the commands and secrets of jobs that select these labels.";
export const ALLOW_SCHEDULES = {
  label: "Allow schedules in the runner's file",
  description: "Each becomes a job for that host. Adding a cron line is then one edit.",
};
const LIFETIMES = [
  { value: "1h", label: "1 hour" },
  { value: "1d", label: "1 day" },
  { value: "7d", label: "7 days" },
];

/** Creates an enrolment token, and then shows what to run on each host. */
export function HostSetup({
  onDone,
  onRegisterByName,
}: {
  onDone: () => void;
  onRegisterByName: () => void;
}) {
  const [labels, setLabels] = useState<string[]>([]);
  const [allowed, setAllowed] = useState(true);
  const [lifetime, setLifetime] = useState("1h");
  const create = useMutation({
    mutationFn: () =>
      unwrap(
        api.POST("/api/v1/enrolment-tokens", {
          body: { labels, allow_schedules: allowed, expires_in: lifetime },
        }),
      ),
  });
  if (create.data) {
    return (
      <>
        <Text size="sm" mb={10}>
          Run this on each host. The token is shown only once, and expires{" "}
          <RelTime at={create.data.expires_at} />.
        </Text>
        <SetupSteps token={create.data.token} schedules={allowed} onDone={onDone} />
      </>
    );
  }
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        create.mutate();
      }}
    >
      <Stack gap={14}>
        <Text size="sm">
          With one token, any number of hosts register under their own names and install the runner.
        </Text>
        <TagsInput
          label="Labels"
          description={LABELS_HINT}
          splitChars={[",", " "]}
          value={labels}
          onChange={setLabels}
          data-autofocus
        />
        <Switch
          {...ALLOW_SCHEDULES}
          checked={allowed}
          onChange={(event) => setAllowed(event.currentTarget.checked)}
        />
        <Select
          label="Valid for"
          data={LIFETIMES}
          value={lifetime}
          allowDeselect={false}
          onChange={(value) => setLifetime(value ?? lifetime)}
        />
        {create.error && <ErrorNote error={create.error} />}
        <Button type="submit" loading={create.isPending}>
          Create token
        </Button>
        <Button variant="subtle" color="gray" onClick={onRegisterByName}>
          Register one runner by name instead
        </Button>
      </Stack>
    </form>
  );
}

/** The command that sets up a host with a token or a runner's key, and an example of its file. */
export function SetupSteps({
  token,
  schedules,
  onDone,
}: {
  token: string;
  schedules: boolean;
  onDone: () => void;
}) {
  const [allowsScripts, setAllowsScripts] = useState(false);
  const origin = SERVER_URL;
  const insecure = /^http:\/\/(?!(localhost|127\.0\.0\.1|\[::1\])([:/]|$))/.test(origin);
  const setup = [
    `curl -fsSO ${origin}/tocsin.pyz`,
    `sudo python3 tocsin.pyz runner setup --server ${origin}${insecure ? " --allow-http" : ""} \\`,
    `  --token ${token}${allowsScripts ? " --allow-any-command" : ""}`,
  ];
  const example = [
    "[commands.backup]",
    ...(schedules ? ['schedule = "0 2 * * *"'] : []),
    'script = "pg_dump app > /backup/app.sql"',
    'user = "postgres"',
    'timeout = "2h"',
  ];
  return (
    <>
      <Switch
        mb={10}
        label="Allow scripts that are typed into jobs"
        description="They run as root, so whoever may define command jobs controls the host."
        checked={allowsScripts}
        onChange={(event) => setAllowsScripts(event.currentTarget.checked)}
      />
      <Code text={setup.join("\n")} wrap label="Commands that set up a host" />
      {insecure && (
        <Text size="sm" mt={10}>
          Without HTTPS, anyone on the network can read the key and send commands.
        </Text>
      )}
      <Text size="sm" my={10}>
        {allowsScripts ? "You can also" : "Then"} add commands to{" "}
        <code>/etc/tocsin/runner.toml</code>, or to a file in <code>/etc/tocsin/runner.d</code>.
        They take effect within seconds.
      </Text>
      <Code text={example.join("\n")} wrap label="Example of a runner's file" />
      <Button mt={14} fullWidth onClick={onDone}>
        Done
      </Button>
    </>
  );
}
