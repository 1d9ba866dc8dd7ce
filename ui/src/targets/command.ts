import {
  type FieldError,
  omitUndefined,
  optionalFlag,
  optionalNumber,
  optionalText,
  toFlag,
} from "../lib/fields";
import { CommandFields, type CommandForm, DEFAULT_SHELL } from "./CommandFields";
import { keywordForm, keywordsOf } from "./KeywordFields";
import type { TargetKind } from "./kind";
import { NEW_SCRIPT } from "./scriptText";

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

/** A script that is still only the editor's first lines would succeed without doing anything. */
function commandOf(form: CommandForm, errors: FieldError[]): string {
  if (form.command.trim() === NEW_SCRIPT.trim()) {
    errors.push({ field: "target.command", message: "add the commands to run" });
  }
  return form.freeForm ? form.command : form.command.trim();
}

export function isScript({ shell, command }: { shell?: unknown; command?: unknown }): boolean {
  return Boolean(shell) || String(command).startsWith("#!");
}

export const command: TargetKind<CommandForm> = {
  label: "Command",
  testCallUnavailable: "To test a command, save the job and run it.",
  ignoresStatusCodes: true,
  whyNoRetries: (on) =>
    on?.some((condition) =>
      ["exit", "exit_status", "command_timeout", "keyword"].includes(condition),
    )
      ? null
      : "A failed command is not retried",
  summary: (target) =>
    `Runs ${isScript(target) ? "a script" : `the command ${target.command}`} on ${
      target.all_runners ? "every" : "one"
    } runner that matches ${target.runner?.join(", ")}`,
  toForm: (target, exact) => ({
    command: target.command ?? NEW_SCRIPT,
    freeForm: isScript(target) || target.command === undefined,
    shell: target.shell ?? "",
    runner: target.runner ?? [],
    all_runners: target.all_runners ?? false,
    at_once: String(target.at_once ?? ""),
    // Unlike the target, the definition has it only if the job states it.
    same_runner: toFlag(exact.same_runner as boolean | undefined),
    args: (target.args ?? []).map(toLine).join("\n"),
    env: Object.entries(target.env ?? {})
      .map(([name, value]) => toLine(`${name}=${value}`))
      .join("\n"),
    user: target.user ?? "",
    directory: target.directory ?? "",
    stdin: target.stdin ?? "",
    commandTimeout: target.timeout ?? "",
    kill_after: target.kill_after ?? "",
    keep_background: target.keep_background ?? false,
    exit_codes: target.exit_codes?.join(", ") ?? "",
    start_timeout: target.start_timeout ?? "",
    heartbeat_timeout: target.heartbeat_timeout ?? "",
    on_silence: target.on_silence ?? "wait",
    ...keywordForm(target),
  }),
  toTarget: (form, errors) =>
    omitUndefined({
      command: commandOf(form, errors),
      runner: form.runner,
      all_runners: form.all_runners,
      at_once: form.all_runners ? optionalNumber(form.at_once) : undefined,
      same_runner: optionalFlag(form.same_runner),
      ...(form.freeForm && {
        shell:
          optionalText(form.shell) ??
          (/^#![ \t]*\//.test(form.command) ? undefined : DEFAULT_SHELL),
        user: optionalText(form.user),
        directory: optionalText(form.directory),
        keep_background: form.keep_background || undefined,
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
