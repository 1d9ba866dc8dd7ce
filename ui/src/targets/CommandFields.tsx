import { Checkbox, NativeSelect, Textarea } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useEffect, useRef } from "react";
import { useSession } from "../api/session";
import { KnownTags } from "../components/KnownTags";
import { Segments } from "../components/Segments";
import { Advanced } from "../forms/inputs";
import { errorsAt, type Flag } from "../lib/fields";
import { labelsOf, matchingRunners, runnersQuery, SERVER_LABEL } from "../runners/query";
import { WhereItRuns } from "../runners/WhereItRuns";
import { KeywordFields, type KeywordForm, keywordsOf } from "./KeywordFields";
import type { FieldsProps } from "./kind";
import { NEW_SCRIPT, placeInScript } from "./scriptText";
import { TargetInput } from "./TargetInput";
import { WithPlaceholders } from "./WithPlaceholders";

export const DEFAULT_SHELL = "/bin/sh";

export interface CommandForm extends KeywordForm {
  command: string;
  freeForm: boolean;
  shell: string;
  runner: string[];
  all_runners: boolean;
  at_once: string;
  same_runner: Flag;
  args: string;
  env: string;
  user: string;
  directory: string;
  stdin: string;
  commandTimeout: string;
  kill_after: string;
  keep_background: boolean;
  exit_codes: string;
  start_timeout: string;
  heartbeat_timeout: string;
  on_silence: string;
}

/** What runs and where. All other inputs are folded. */
export function CommandFields(form: FieldsProps<CommandForm>) {
  const { value, onChange, errors } = form;
  const { items: runners, server_refusal: serverRefusal = null } =
    useQuery(runnersQuery).data ?? {};
  const { namespace, refusal } = useSession();
  const mayUseServer = namespace === "default";
  const mayNotSave = refusal("command") !== null;

  // The server is suggested once, unless commands run only on other hosts here.
  const hasSuggested = useRef(false);
  useEffect(() => {
    if (!runners || hasSuggested.current) return;
    hasSuggested.current = true;
    const suits = runners.length === 0 || matchingRunners(runners, [SERVER_LABEL]).length > 0;
    if (mayUseServer && suits && value.runner.length === 0) onChange({ runner: [SERVER_LABEL] });
  });

  const matching = matchingRunners(runners ?? [], value.runner);
  const maySelectSeveral =
    value.all_runners ||
    (value.runner.length > 0 && (matching.length > 1 || !value.runner.includes(SERVER_LABEL)));
  const textareaProps = (name: "command" | "args" | "env" | "stdin", span: number) => ({
    style: { gridColumn: `span ${span}` },
    autosize: true,
    minRows: 2,
    maxRows: 16,
    spellCheck: false,
    classNames: { input: "mono" },
    value: value[name],
    error: errorsAt(errors, `target.${name}`),
    onChange: (event: React.ChangeEvent<HTMLTextAreaElement>) =>
      onChange({ [name]: event.currentTarget.value }),
  });
  return (
    <div className="fields">
      {mayNotSave && (
        <div role="alert" className="note warn" style={{ gridColumn: "1 / -1" }}>
          <div className="wrap">
            <strong>You cannot save a command job.</strong> An admin can save it for you, make you
            an admin, or give you a key with the actions <code>define</code> and{" "}
            <code>command</code>.
          </div>
        </div>
      )}
      <div style={{ gridColumn: "1 / -1" }}>
        <Segments
          label="Command type"
          data={[
            { value: "free", label: "Script" },
            { value: "named", label: "Named command" },
          ]}
          value={value.freeForm ? "free" : "named"}
          onChange={(kind) => {
            const freeForm = kind === "free";
            const isBlank = value.command === "" || value.command === NEW_SCRIPT;
            onChange(isBlank ? { freeForm, command: freeForm ? NEW_SCRIPT : "" } : { freeForm });
          }}
        />
      </div>
      {value.freeForm ? (
        <Textarea
          label="Script"
          description={describeScript(value)}
          autoCapitalize="none"
          required
          {...textareaProps("command", 12)}
          minRows={4}
          onChange={({ currentTarget: { value: typed, selectionEnd } }) => {
            const command = placeInScript(value.command, typed, selectionEnd);
            // Without a shell, the server stores the program of the new #! line.
            const isNew =
              command.startsWith("#!") && firstLine(command) !== firstLine(value.command);
            onChange(isNew ? { command, shell: "" } : { command });
          }}
        />
      ) : (
        <>
          <TargetInput
            form={form}
            name="command"
            span={12}
            label="Command name"
            description="Defined in the runner's configuration file."
            required
            list="runner-commands"
          />
          <datalist id="runner-commands">
            {[...new Set(matching.flatMap((runner) => runner.commands))].map((name) => (
              <option key={name} value={name} />
            ))}
          </datalist>
        </>
      )}
      <KnownTags
        unknownText="No runner has the name or label"
        style={{ gridColumn: `span ${maySelectSeveral ? 8 : 12}` }}
        label="Runner"
        description="One runner's name, or labels that a runner must all have."
        required={value.runner.length === 0}
        known={runners && [...new Set(runners.flatMap(labelsOf))].sort()}
        splitChars={[",", " "]}
        value={value.runner}
        error={errorsAt(errors, "target.runner")}
        onChange={(runner) => onChange({ runner })}
      />
      {maySelectSeveral && (
        <NativeSelect
          style={{ gridColumn: "span 4" }}
          label="Run on"
          description="Applies if several runners match."
          data={[
            { value: "one", label: "One runner" },
            { value: "all", label: "Every runner" },
          ]}
          value={value.all_runners ? "all" : "one"}
          onChange={(event) => onChange({ all_runners: event.currentTarget.value === "all" })}
        />
      )}
      {value.all_runners && (
        <TargetInput
          form={form}
          name="at_once"
          span={12}
          label="Hosts at a time"
          description="With a number, the hosts take turns in the order of their names, and none starts after a failure."
          placeholder="All at once"
          inputMode="numeric"
        />
      )}
      {runners && !mayNotSave && (
        <WhereItRuns
          runners={runners}
          labels={value.runner}
          name={value.freeForm ? null : value.command.trim()}
          serverRefusal={serverRefusal}
        />
      )}
      <Advanced title="Arguments and environment" summary={inputSummary(value)}>
        <WithPlaceholders onChange={(args) => onChange({ args })}>
          <Textarea
            label="Arguments"
            description={`One per line, with placeholders.${value.freeForm ? ' The script reads them as "$1".' : ""}`}
            placeholder="{{ fire_time }}"
            {...textareaProps("args", 6)}
          />
        </WithPlaceholders>
        <WithPlaceholders secrets onChange={(env) => onChange({ env })}>
          <Textarea
            label="Environment"
            description="One NAME=value per line, with placeholders."
            placeholder="TOKEN={{ secret.TOKEN }}"
            {...textareaProps("env", 6)}
          />
        </WithPlaceholders>
        <Textarea label="Standard input" {...textareaProps("stdin", 12)} minRows={1} />
        {value.freeForm && (
          <>
            <TargetInput
              form={form}
              name="shell"
              span={4}
              label="Shell"
              placeholder="From the #! line"
            />
            <TargetInput form={form} name="user" span={4} label="User" />
            <TargetInput form={form} name="directory" span={4} label="Directory" />
            <Checkbox
              style={{ gridColumn: "span 12" }}
              label="Keep background processes"
              description="For a script that starts a service. Otherwise they are stopped when it exits."
              checked={value.keep_background}
              error={errorsAt(errors, "target.keep_background")}
              onChange={(event) => onChange({ keep_background: event.currentTarget.checked })}
            />
          </>
        )}
      </Advanced>
      <Advanced title="Timeouts and exit codes" summary={resultSummary(value)}>
        <TargetInput
          form={form}
          name="commandTimeout"
          duration
          span={4}
          label="Timeout"
          placeholder="None"
          error={errorsAt(errors, "target.timeout")}
        />
        <TargetInput
          form={form}
          name="kill_after"
          duration
          span={4}
          label="Kill after"
          placeholder="10s"
        />
        <TargetInput form={form} name="exit_codes" span={4} label="Exit codes" placeholder="0" />
        <KeywordFields {...form} searched="output" />
        <TargetInput
          form={form}
          name="start_timeout"
          duration
          span={4}
          label="Start timeout"
          placeholder="5m to 1h"
        />
        <TargetInput
          form={form}
          name="heartbeat_timeout"
          duration
          span={4}
          label="Heartbeat timeout"
          placeholder="1m"
        />
        <NativeSelect
          style={{ gridColumn: "span 4" }}
          label="On heartbeat timeout"
          data={[
            { value: "wait", label: "Alert and wait" },
            { value: "retry", label: "Retry (may run twice)" },
          ]}
          value={value.on_silence}
          error={errorsAt(errors, "target.on_silence")}
          onChange={(event) => onChange({ on_silence: event.currentTarget.value })}
        />
      </Advanced>
    </div>
  );
}

const firstLine = (script: string) => script.split("\n", 1)[0];

function describeScript({ command, shell }: CommandForm): string {
  if (!command.startsWith("#!")) {
    return `${shell || DEFAULT_SHELL} runs it. To stop at a failed command, begin it with #!/bin/bash and set -eo pipefail.`;
  }
  return /\b(ba|da|k|z)?sh\b/.test(firstLine(command) ?? "")
    ? "It runs as its #! line says. -e does not catch a failure before && or ||, or in a condition."
    : "It runs as its #! line says.";
}

function inputSummary(form: CommandForm): string {
  const { args, env, stdin, freeForm, shell, user, directory } = form;
  const ofScript = freeForm ? [shell, user && `as ${user}`, directory && `in ${directory}`] : [];
  const parts = [...ofScript, args && "arguments", env && "variables", stdin && "standard input"];
  if (freeForm && form.keep_background) parts.push("keeps background processes");
  return parts.filter(Boolean).join(", ") || "None";
}

function resultSummary(form: CommandForm): string {
  return [
    form.commandTimeout ? `Timeout ${form.commandTimeout}` : "No timeout",
    !["", "0"].includes(form.exit_codes) && `exit codes ${form.exit_codes}`,
    Object.keys(keywordsOf(form)).length > 0 && "keywords",
  ]
    .filter(Boolean)
    .join(", ");
}
