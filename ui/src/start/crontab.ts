import type { ImportedOut } from "../api/schema";
import { CURL_RESULT, CURL_START } from "../monitors/snippets";

export interface PastedCrontab {
  text: string;
  imported: readonly ImportedOut[];
}

/** The last paste. It may contain passwords, so it is kept out of the browser's history. */
export const lastPaste: { id?: string; crontab?: PastedCrontab } = {};

/** The crontab without the lines of `jobs`, and with pings around the commands of monitors. */
export function finishCrontab(
  { text, imported }: PastedCrontab,
  jobs: readonly string[],
  pingUrls: ReadonlyMap<string, string>,
): string {
  const lines = text.trimEnd().split("\n");
  for (const { section, name, location, replacement } of imported) {
    const index = Number(/^line (\d+)$/.exec(location)?.[1]) - 1;
    const ping = pingUrls.get(name);
    if (section === "jobs" && jobs.includes(name)) {
      lines[index] = `# Tocsin runs this as ${name}: ${lines[index]}`;
    } else if (section === "monitors" && replacement && ping) {
      // It takes the same arguments as `tocsin exec`, and needs only curl on the host.
      const wrapper = `/bin/sh -c '${CURL_START} $0/start; "$@"; ${CURL_RESULT} $0/$?' '${ping.replaceAll("%", "\\%")}'`;
      lines[index] = replacement.replace(`tocsin exec --monitor ${name} --`, () => wrapper);
    }
  }
  return `${lines.join("\n")}\n`;
}
