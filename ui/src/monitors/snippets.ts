import { parseDuration } from "../lib/time";

/** The values that are inserted into a snippet. */
export interface SnippetContext {
  name: string;
  /** The ping URL; `null` if the user may not see it. */
  ping: string | null;
  /** The schedule as a five-field cron expression; `null` if it has no such form. */
  cron: string | null;
  timezone: string;
  /** The server's URL. */
  origin: string;
  namespace: string;
  /** Whether the monitor has bounds or keywords, for which a report must carry the output. */
  needsOutput?: boolean;
}

export interface Snippet {
  label: string;
  /** Where to put the snippet, and its caveats. */
  hint: string;
  text: string;
}

// -d makes it a POST, which every monitor counts, with the Content-Length that some proxies need.
export const CURL_START = 'curl -fsS -m 10 --retry 5 -d "" -o /dev/null';
// Seven retries take 127 seconds, which outlasts a reboot of Tocsin. A start must not wait so long.
export const CURL_RESULT = 'curl -fsS -m 10 --retry 7 --retry-connrefused -d "" -o /dev/null';
const COMMAND = "/path/to/command";
const HIDDEN = "https://…/ping/…";

/** The start of a `tocsin exec` command. The key or the environment may select another namespace. */
export function execCommand({ origin, namespace }: { origin: string; namespace: string }): string {
  return `tocsin exec --server ${origin} --namespace ${namespace}`;
}

type Template = (
  context: SnippetContext & { ping: string; cron: string },
) => Omit<Snippet, "label">;

const TEMPLATES: Record<string, Template> = {
  crontab: ({ ping, cron, timezone }) => ({
    hint: `Put your command between the two pings. Cron uses its machine's time zone; this monitor uses ${timezone}.`,
    text: `${cron} ${CURL_START} ${ping}/start; ${COMMAND}; ${CURL_RESULT} ${ping}/$?`,
  }),

  "tocsin exec": ({ name, cron, ...connection }) => ({
    hint: "Also sends heartbeats, the exit status and the last output. The command runs even if Tocsin is down.",
    text: `# once, as the user of the crontab
tocsin login --server ${connection.origin}

# then in each line
${cron} ${execCommand(connection)} --monitor ${name} -- ${COMMAND}`,
  }),

  systemd: ({ name, ping }) => ({
    hint: "Add this to the service, not to its timer.",
    text: `# systemctl edit ${name}.service
[Service]
ExecStartPre=-/usr/bin/${CURL_START} ${ping}/start
# The last ping retries for longer than the default of 90 seconds.
TimeoutStopSec=4min
ExecStopPost=-/bin/sh -c '[ "$$SERVICE_RESULT" = success ] && end=0 || end=fail; ${CURL_RESULT} ${ping}/$$end'`,
  }),

  Kubernetes: ({ name, ping, cron, timezone }) => ({
    hint: "The image needs a shell and curl.",
    text: `apiVersion: batch/v1
kind: CronJob
metadata:
  name: ${cronJobName(name)}
spec:
  schedule: "${cron}"
  timeZone: ${timezone}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: job
              image: your-image
              command: [sh, -c]
              args:
                - |
                  ${CURL_START} ${ping}/start
                  ${COMMAND}
                  status=$?
                  ${CURL_RESULT} ${ping}/$status
                  exit $status`,
  }),

  "GitHub Actions": ({ name, ping, cron }) => ({
    hint: "GitHub reads the schedule in UTC, and may start many minutes late.",
    text: `on:
  schedule:
    - cron: "${cron}"
jobs:
  ${name.replaceAll(".", "-").replace(/^(?=\d)/, "job-")}:
    runs-on: ubuntu-latest
    steps:
      - run: ${CURL_START} ${ping}/start || true
      - run: ${COMMAND}
      - if: always()
        run: ${CURL_RESULT} ${ping}/\${{ job.status == 'success' && '0' || 'fail' }} || true`,
  }),

  Python: ({ ping }) => ({
    hint: "Uses only the standard library. Failures include the traceback.",
    text: `import traceback
import urllib.request

PING = "${ping}"


def ping(end="", text=""):
    try:
        urllib.request.urlopen(PING + end, data=text.encode(), timeout=10).close()
    except OSError as error:
        print("not reported:", error)


ping("/start")
try:
    main()  # your job
except BaseException as error:
    if isinstance(error, SystemExit) and error.code in (0, None):
        ping()
    else:
        ping("/fail", traceback.format_exc())
    raise
ping()`,
  }),

  TypeScript: ({ ping }) => ({
    hint: "For Node.js 18 or newer, Deno and Bun.",
    text: `const ping = (end = "", body = "") =>
  fetch("${ping}" + end, { method: "POST", body, signal: AbortSignal.timeout(10_000) })
    .catch((error) => console.error("not reported:", error));

await ping("/start");
try {
  await main(); // your job
} catch (error) {
  await ping("/fail", error instanceof Error ? error.stack : String(error));
  throw error;
}
await ping();`,
  }),

  Go: ({ ping }) => ({
    hint: "Put your code in run().",
    text: `package main

import (
	"log"
	"net/http"
	"strings"
	"time"
)

const pingURL = "${ping}"

func ping(end, text string) {
	client := http.Client{Timeout: 10 * time.Second}
	answer, err := client.Post(pingURL+end, "text/plain", strings.NewReader(text))
	if err != nil {
		log.Print("not reported: ", err)
		return
	}
	answer.Body.Close()
}

func main() {
	ping("/start", "")
	if err := run(); err != nil {
		ping("/fail", err.Error())
		log.Fatal(err)
	}
	ping("", "")
}

func run() error {
	return nil
}`,
  }),

  PowerShell: ({ ping }) => ({
    hint: "For a script that the Windows Task Scheduler runs.",
    text: `$ErrorActionPreference = "Stop"
function Send-Ping($End, $Text) {
  try { Invoke-RestMethod -Method Post -Uri "${ping}$End" -Body "$Text" -TimeoutSec 10 | Out-Null }
  catch { Write-Warning "not reported: $_" }
}

Send-Ping "/start"
try {
  & C:\\path\\to\\job.ps1
  if ($LASTEXITCODE) { throw "exit status $LASTEXITCODE" }
} catch {
  Send-Ping "/fail" $_
  throw
}
Send-Ping`,
  }),
};

const CURL_OUTPUT = CURL_RESULT.replace('-d ""', "--data-binary @-");

/** The platforms that can send a run's output with its result, and how their snippets change. */
const WITH_OUTPUT: Record<string, (text: string) => string> = {
  crontab: (text) =>
    text
      .replace(
        `${COMMAND}; ${CURL_RESULT}`,
        `out=$(${COMMAND} 2>&1); s=$?; echo "$out" | ${CURL_OUTPUT}`,
      )
      .replace(/\$\?$/, "$s"),
  "tocsin exec": (text) => text,
  Kubernetes: (text) =>
    text
      .replace(COMMAND, `out=$(${COMMAND} 2>&1)`)
      .replace(CURL_RESULT, `echo "$out" | ${CURL_OUTPUT}`),
  Python: (text) =>
    text
      .replace("main()  # your job", "output = main()  # your job, which returns its output")
      .replace(/ping\(\)$/, 'ping("", str(output))'),
  TypeScript: (text) =>
    text
      .replace(
        "await main(); // your job",
        'await ping("", await main()); // your job, which returns its output',
      )
      .replace(/\nawait ping\(\);$/, ""),
};

/** The snippets that report to a monitor, one per platform. */
export function snippetsFor(context: SnippetContext): Snippet[] {
  const filled = { ...context, ping: context.ping ?? HIDDEN, cron: context.cron ?? "0 2 * * *" };
  return Object.entries(TEMPLATES).flatMap(([label, write]) => {
    const { hint, text: plain } = write(filled);
    const text = context.needsOutput ? WITH_OUTPUT[label]?.(plain) : plain;
    if (text === undefined) return [];
    const example = context.cron === null && text.includes(filled.cron);
    return {
      label,
      text,
      hint: example ? `${hint} Replace the example schedule with your own.` : hint,
    };
  });
}

const MACROS: Record<string, string> = {
  "@hourly": "0 * * * *",
  "@daily": "0 0 * * *",
  "@midnight": "0 0 * * *",
  "@weekly": "0 0 * * 0",
  "@monthly": "0 0 1 * *",
  "@yearly": "0 0 1 1 *",
  "@annually": "0 0 1 1 *",
};

const PART = String.raw`(\*|(\d+|[a-z]{3})(-(\d+|[a-z]{3}))?)(/\d+)?`;
const FIELD = new RegExp(`^${PART}(,${PART})*$`, "i");

/** Converts a schedule to a portable five-field cron expression; `null` if there is none. */
export function crontabOf(schedule: { cron?: string; every?: string } | null): string | null {
  if (schedule?.every) return intervalAsCron(parseDuration(schedule.every) / 60_000);
  const cron = schedule?.cron?.trim() ?? "";
  const fields = (MACROS[cron.toLowerCase()] ?? cron).split(/\s+/);
  return fields.length === 5 && fields.every((field) => FIELD.test(field))
    ? fields.join(" ")
    : null;
}

/** The cron expression for an interval that divides an hour or a day evenly. */
function intervalAsCron(minutes: number): string | null {
  const hours = minutes / 60;
  if (minutes === 1) return "* * * * *";
  if (minutes === 60) return "0 * * * *";
  if (minutes === 1_440) return "0 0 * * *";
  if (Number.isInteger(minutes) && 60 % minutes === 0) return `*/${minutes} * * * *`;
  return Number.isInteger(hours) && 24 % hours === 0 ? `0 */${hours} * * *` : null;
}

/** Converts a name to a valid Kubernetes CronJob name. */
function cronJobName(name: string): string {
  return name
    .replaceAll(/[^a-z0-9-]/g, "-")
    .slice(0, 52)
    .replace(/(^|[^-])-+$/, "$1");
}
