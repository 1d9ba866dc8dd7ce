import { NativeSelect, TagsInput, Textarea } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import type { RunnerOut } from "../api/schema";
import { Segments } from "../components/Segments";
import {
  errorsAt,
  type FieldError,
  omitUndefined,
  optionalNumber,
  optionalText,
} from "../lib/fields";
import { labelsOf, runnersQuery } from "../runners/query";
import { KeywordFields, type KeywordForm, keywordForm, keywordsOf } from "./KeywordFields";
import type { FieldsProps, TargetKind } from "./kind";
import { TargetInput } from "./TargetInput";
import { WithPlaceholders } from "./WithPlaceholders";

interface CommandForm extends KeywordForm {
  command: string;
  freeForm: boolean;
  shell: string;
  runner: string[];
  all_runners: boolean;
  args: string;
  env: string;
  user: string;
  directory: string;
  stdin: string;
  commandTimeout: string;
  kill_after: string;
  exit_codes: string;
  start_timeout: string;
  heartbeat_timeout: string;
  on_silence: string;
}

/** One value per line. A value that a plain line cannot show is written as a JSON string. */
function toLine(value: string): string {
  return /^$|^"|[\r\n]/.test(value) ? JSON.stringify(value) : value;
}

function fromLine(line: string): string {
  try {
    return line.startsWith('"') ? JSON.parse(line) : line;
  } catch {
    return line;
  }
}

function lines(value: string): string[] {
  return value.split("\n").filter(Boolean).map(fromLine);
}

function variables(value: string, errors: FieldError[]): Record<string, string> {
  const pairs = new Map<string, string>();
  for (const line of lines(value)) {
    const at = line.indexOf("=");
    const name = line.slice(0, Math.max(0, at)).trim();
    if (!name) errors.push({ field: "target.env", message: `write ${line} as NAME=value` });
    else if (pairs.has(name)) errors.push({ field: "target.env", message: `${name} is set twice` });
    else pairs.set(name, line.slice(at + 1));
  }
  return Object.fromEntries(pairs);
}

export const command: TargetKind<CommandForm> = {
  label: "Command",
  testCallUnavailable: "To test a command, save the job and run it.",
  ignoresStatusCodes: true,
  retryNote: (on) => (on?.includes("exit") ? "" : " (failed commands are not retried)"),
  summary: (target) =>
    `Runs ${target.shell ? "a shell script" : `the command ${target.command}`} on ${
      target.all_runners ? "every" : "one"
    } runner that matches ${target.runner?.join(", ")}`,
  toForm: (target) => ({
    command: target.command ?? "",
    freeForm: target.shell !== undefined,
    shell: target.shell ?? "/bin/sh",
    runner: target.runner ?? [],
    all_runners: target.all_runners ?? false,
    args: (target.args ?? []).map(toLine).join("\n"),
    env: Object.entries(target.env ?? {})
      .map(([name, value]) => toLine(`${name}=${value}`))
      .join("\n"),
    user: target.user ?? "",
    directory: target.directory ?? "",
    stdin: target.stdin ?? "",
    commandTimeout: target.timeout ?? "",
    kill_after: target.kill_after ?? "",
    exit_codes: target.exit_codes?.join(", ") ?? "",
    start_timeout: target.start_timeout ?? "",
    heartbeat_timeout: target.heartbeat_timeout ?? "",
    on_silence: target.on_silence ?? "wait",
    ...keywordForm(target),
  }),
  toTarget: (form, errors) =>
    omitUndefined({
      command: form.freeForm ? form.command : form.command.trim(),
      runner: form.runner,
      all_runners: form.all_runners,
      ...(form.freeForm && {
        shell: form.shell.trim(),
        user: optionalText(form.user),
        directory: optionalText(form.directory),
      }),
      args: optionalText(form.args) && lines(form.args),
      env: optionalText(form.env) && variables(form.env, errors),
      stdin: form.stdin || undefined,
      timeout: optionalText(form.commandTimeout),
      kill_after: optionalText(form.kill_after),
      exit_codes: optionalText(form.exit_codes)
        ?.split(/[\s,]+/)
        .filter(Boolean)
        .map(optionalNumber),
      start_timeout: optionalText(form.start_timeout),
      heartbeat_timeout: optionalText(form.heartbeat_timeout),
      on_silence: form.on_silence,
      ...keywordsOf(form),
    }),
  Fields: CommandFields,
};

function CommandFields(form: FieldsProps<CommandForm>) {
  const { value, onChange, errors } = form;
  const runners = useQuery(runnersQuery).data?.items;
  const matching = runners?.filter((runner) =>
    value.runner.every((l) => labelsOf(runner).includes(l)),
  );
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
      <TagsInput
        style={{ gridColumn: "span 8" }}
        label="Runner"
        description="A name or labels. A runner must have all of them."
        required={value.runner.length === 0}
        data={[...new Set(runners?.flatMap(labelsOf))].sort()}
        splitChars={[",", " "]}
        value={value.runner}
        error={errorsAt(errors, "target.runner")}
        onChange={(runner) => onChange({ runner })}
      />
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
      <div style={{ gridColumn: "1 / -1" }}>
        <Segments
          label="Command type"
          data={[
            { value: "named", label: "Named" },
            { value: "free", label: "Free-form" },
          ]}
          value={value.freeForm ? "free" : "named"}
          onChange={(kind) => onChange({ freeForm: kind === "free" })}
        />
      </div>
      {value.freeForm ? (
        <>
          <Textarea
            label="Script"
            description='Placeholders are not expanded. Read arguments as "$1" and variables as "$NAME".'
            required
            {...textareaProps("command", 12)}
          />
          <TargetInput form={form} name="shell" span={4} label="Shell" required />
          <TargetInput form={form} name="user" span={4} label="User" />
          <TargetInput form={form} name="directory" span={4} label="Directory" />
        </>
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
            {[...new Set(matching?.flatMap((runner) => runner.commands))].map((name) => (
              <option key={name} value={name} />
            ))}
          </datalist>
        </>
      )}
      {matching && <Matches form={value} runners={matching} />}
      <WithPlaceholders onChange={(args) => onChange({ args })}>
        <Textarea
          label="Arguments"
          description="One per line, with placeholders."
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
      <TargetInput
        form={form}
        name="commandTimeout"
        span={4}
        label="Timeout"
        placeholder="None"
        error={errorsAt(errors, "target.timeout")}
      />
      <TargetInput form={form} name="kill_after" span={4} label="Kill after" placeholder="10s" />
      <TargetInput form={form} name="exit_codes" span={4} label="Exit codes" placeholder="0" />
      <KeywordFields {...form} searched="output" />
      <TargetInput
        form={form}
        name="start_timeout"
        span={4}
        label="Start timeout"
        placeholder="5m"
      />
      <TargetInput
        form={form}
        name="heartbeat_timeout"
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
    </div>
  );
}

/** Which runners could execute the command now. */
function Matches({ form, runners }: { form: CommandForm; runners: RunnerOut[] }) {
  if (form.runner.length === 0 || !form.command.trim()) return null;
  const eligible = runners.filter(
    (runner) =>
      runner.status === "online" &&
      !runner.drained &&
      (form.freeForm ? runner.free_form : runner.commands.includes(form.command.trim())),
  );
  const names = eligible.slice(0, 5).map((runner) => runner.name);
  if (eligible.length > names.length) names.push(`${eligible.length - names.length} more`);
  return (
    <div
      role="status"
      className={eligible.length ? "dim" : "note"}
      style={{ gridColumn: "1 / -1" }}
    >
      {eligible.length ? (
        `Can run now on ${names.join(", ")}.`
      ) : (
        <span>
          {runners.length
            ? "No matching runner is online and allows this command."
            : "No runner has these labels."}{" "}
          See <Link to="/runners">Runners</Link>.
        </span>
      )}
    </div>
  );
}
