import { suggestName } from "../forms/inputs";
import { type Definition, isObject } from "../lib/definition";
import { isScript } from "../targets/command";

/** A path segment with digits or capitals may be a token, which must not end up in a name. */
const WORDS = /^[a-z][a-z_-]{1,30}$/;

/** The name of a job for which the user enters none. The server would name it with a UUID. */
export function defaultJobName({ target }: Definition): string {
  const { url, command, shell, function: called } = isObject(target) ? target : ({} as Definition);
  const [, host = "", path = ""] =
    /^\w+:\/\/(?:[^/@]*@)?([^/:?#]*)[^/?#]*([^?#]*)/.exec(String(url)) ?? [];
  const site = host.replace(/^(www|api)\./, "").split(".")[0] ?? "";
  const words = [site, path.split("/").findLast((segment) => WORDS.test(segment)) ?? ""];
  const program = [
    isScript({ shell, command }) ? programOf(String(command)) : command,
    called,
  ].find((name) => typeof name === "string");
  const text = program ?? words.filter((word) => /^[a-z]/i.test(word)).join("-");
  return suggestName(text.slice(0, 60)) || "job";
}

/** The first program of a script. Its other words may be passwords. */
function programOf(script: string): string {
  return (
    /^\s*(?:[\w.-]*\/)*([\w.-]+)(?:\s|$)/.exec(script.replace(/^[ \t]*(#|set ).*/gm, ""))?.[1] ??
    "script"
  );
}
