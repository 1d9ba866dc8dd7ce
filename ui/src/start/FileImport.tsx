import { Button, FileButton, NativeSelect, Textarea, TextInput } from "@mantine/core";
import { useIsMutating, useMutation } from "@tanstack/react-query";
import { parse } from "lossless-json";
import { useEffect, useRef, useState } from "react";
import { api, FOR_DEFINITIONS, unwrap } from "../api/client";
import { ApiError } from "../api/problem";
import type { ImportIn, ImportOut, StepOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { Panel } from "../components/Panel";
import { ZoneSelect } from "../editor/ZoneSelect";
import { Advanced, Section } from "../forms";
import { revealInvalid } from "../forms/Notices";
import { forBrowser } from "../lib/browserAdvice";
import { errorsAt, optionalText } from "../lib/fields";
import { LOCAL_ZONE } from "../lib/time";
import { randomUuid } from "../lib/uuid";
import { textOf } from "../plan/file";
import { APPLY_MUTATION_KEY, Plan } from "../plan/Plan";
import { requestPlan } from "../plan/requests";
import { keepPaste } from "./lastPaste";
import { type Created, useProgress } from "./starts";
import { TakenNames } from "./TakenNames";

const BLANK = {
  text: "",
  timezone: LOCAL_ZONE,
  user_column: "",
  base: "",
  variables: "",
  prefix: "",
};
type Form = typeof BLANK;

const EXAMPLE = `*/5 * * * *  curl -fsS https://shop.example.com/cron/send-mails
15 4 * * *   /opt/backup.sh`;

const SECTIONS: Record<string, string> = {
  jobs: "Job",
  monitors: "Monitor",
  credentials: "Credential",
};
const USER_COLUMN_CHOICES = [
  { value: "", label: "Detect" },
  { value: "yes", label: "Yes" },
  { value: "no", label: "No" },
];
const USER_COLUMN_QUESTION =
  "The text does not show this. Choose Yes if the word after each schedule is a user, or No if it is the command.";
const MAX_ROWS = 200;
const CRONICLE_RECORD = /^(?:global|users)\/[\w/-]+ - \{/m;

function requestOf(form: Form): ImportIn {
  const assignments = form.variables.split("\n").filter((line) => line.trim());
  if (assignments.some((line) => !/^[^=]+=/.test(line))) {
    const errors = [{ field: "variables", message: "write each as NAME=VALUE", code: "typo" }];
    throw new ApiError(422, { errors });
  }
  return {
    ...form,
    user_column: form.user_column ? form.user_column === "yes" : undefined,
    base: optionalText(form.base),
    prefix: optionalText(form.prefix),
    variables: Object.fromEntries(assignments.map((line) => line.trim().split(/=(.*)/, 2))),
  };
}

/** Converts pasted text on the server, and previews and applies the result. */
export function FileImport() {
  const { namespace, refusal } = useSession();
  const [form, setForm] = useState(BLANK);
  const element = useRef<HTMLFormElement>(null);
  const applying = useIsMutating({ mutationKey: APPLY_MUTATION_KEY }) > 0;
  const preview = useMutation({
    mutationFn: async (given: Form) => {
      // Parsed without loss, so that the numbers in a request's body keep their digits.
      const converted = parse(
        await unwrap(
          api.POST("/api/v1/import:preview", { ...FOR_DEFINITIONS, body: requestOf(given) }),
        ),
      ) as ImportOut;
      const proposal = converted.imported.length
        ? {
            ...(await requestPlan(converted.resources, namespace)),
            startsPaused: Boolean(converted.resources.jobs),
          }
        : null;
      return { converted, proposal, text: given.text };
    },
  });
  const errors = preview.error instanceof ApiError ? preview.error.fields : [];
  useEffect(() => {
    if (preview.error && element.current) revealInvalid(element.current)?.focus();
  }, [preview.error]);
  const set = (change: Partial<Form>) => {
    setForm((before) => ({ ...before, ...change }));
    preview.reset();
  };
  const load = useMutation({
    mutationFn: async (file: File) => textOf(new Uint8Array(await file.arrayBuffer())),
    onSuccess: (text) => set({ text }),
  });
  const isHidden = CRONICLE_RECORD.test(form.text);
  const input = (field: "text" | "base" | "variables" | "prefix", span: number) => ({
    style: { gridColumn: `span ${span}` },
    value: form[field],
    error: errorsAt(errors, field) ?? "",
    spellCheck: false,
    onChange: (event: { currentTarget: { value: string } }) =>
      set({ [field]: event.currentTarget.value }),
  });
  return (
    <>
      <form
        ref={element}
        className="panel"
        inert={applying}
        onSubmit={(event) => {
          event.preventDefault();
          load.reset();
          preview.mutate(form);
        }}
      >
        <Section>
          <Textarea
            label="Crontab or exported file"
            description="Paste the output of crontab -l, or a file from Kubernetes, GitHub Actions, healthchecks.io, Vercel, App Engine, Cloud Scheduler, EventBridge, Cronicle, Dkron or Terraform. HTTP requests and Cronicle's scripts become jobs, and everything else is monitored."
            placeholder={isHidden ? undefined : EXAMPLE}
            classNames={{ input: "mono" }}
            autosize
            minRows={6}
            maxRows={14}
            {...input("text", 12)}
            value={isHidden ? "" : form.text}
          />
          {isHidden && (
            <div className="note" role="status" style={{ gridColumn: "span 12" }}>
              Cronicle's export is loaded. It is not shown, because it holds API keys and password
              hashes.
            </div>
          )}
          <ZoneSelect
            span={6}
            description="Of the machine that runs the crontab."
            value={form.timezone}
            error={errorsAt(errors, "timezone")}
            onChange={(timezone) => set({ timezone })}
          />
          <NativeSelect
            style={{ gridColumn: "span 6" }}
            label="Lines name a user"
            description="As in /etc/crontab and /etc/cron.d."
            data={USER_COLUMN_CHOICES}
            value={form.user_column}
            error={errorsAt(errors, "user_column") && USER_COLUMN_QUESTION}
            onChange={(event) => set({ user_column: event.currentTarget.value })}
          />
        </Section>
        <Advanced title="Base URL, prefix and variables">
          <TextInput
            label="Base URL"
            description="For paths without a host."
            placeholder="https://shop.example.com"
            {...input("base", 6)}
          />
          <TextInput
            label="Name prefix"
            description="Keeps the names of two files apart."
            {...input("prefix", 6)}
          />
          <Textarea
            label="Variables"
            description="One NAME=VALUE per line, for what the file refers to."
            classNames={{ input: "mono" }}
            autosize
            minRows={2}
            {...input("variables", 12)}
          />
        </Advanced>
        <div className="editor-foot">
          <Guarded reason={refusal("define")}>
            {(disabled) => (
              <Button
                type="submit"
                size="sm"
                variant={preview.data ? "default" : "filled"}
                disabled={disabled}
                loading={preview.isPending}
              >
                Preview
              </Button>
            )}
          </Guarded>
          <FileButton onChange={(file) => file && load.mutate(file)}>
            {(props) => (
              <Button variant="default" size="sm" {...props}>
                Choose a file
              </Button>
            )}
          </FileButton>
        </div>
      </form>
      {load.error && <ErrorNote error={load.error} />}
      {preview.error && errors.length === 0 && <ErrorNote error={preview.error} />}
      {preview.data && (
        <Preview
          {...preview.data}
          onPrefix={(prefix) => {
            set({ prefix });
            preview.mutate({ ...form, prefix });
          }}
        />
      )}
    </>
  );
}

function mayBePaused(job: string): Promise<boolean> {
  return unwrap(api.GET("/api/v1/jobs/{ref}", { params: { path: { ref: job } } })).then(
    ({ status }) => status === "paused",
    () => true,
  );
}

function Preview({
  converted,
  proposal,
  text,
  onPrefix,
}: {
  text: string;
  onPrefix: (prefix: string) => void;
  converted: ImportOut;
  proposal: Awaited<ReturnType<typeof requestPlan>> | null;
}) {
  const { continueTo } = useProgress();
  const [partial, setPartial] = useState<Created>();
  const [replaces, setReplaces] = useState(false);
  // Also those that would stay unchanged: two hosts must not report to one monitor.
  const taken = (proposal?.steps ?? [])
    .filter(
      (step) =>
        step.action === "update" ||
        step.error?.code === "other_source" ||
        (step.action === "keep" && step.kind !== "credential"),
    )
    .map((step) => step.name);
  const top = useRef<HTMLDivElement>(null);
  useEffect(() => void top.current?.scrollIntoView({ block: "start" }), []);
  const onApplied = async (steps: readonly StepOut[]) => {
    const saved = (kind: string) =>
      steps.filter((step) => step.kind === kind && !step.error).map((step) => step.name);
    const jobs = saved("job");
    const paused = (converted.resources.jobs ?? [])
      .filter((job) => job.status === "paused" && jobs.includes(job.name as string))
      .map((job) => job.name as string);
    const waiting: string[] = [];
    for (const { kind, name, action, error } of steps) {
      if (kind !== "job" || error || paused.includes(name)) continue;
      // The job of an earlier paste may never have been started.
      if (action === "create" || (await mayBePaused(name))) waiting.push(name);
    }
    const { format, imported, user_column: hasUserColumn = false } = converted;
    const crontab =
      format === "crontab" ? { id: randomUuid(), text, hasUserColumn, imported } : undefined;
    keepPaste(crontab);
    const created = { jobs, paused, waiting, monitors: saved("monitor"), paste: crontab?.id };
    // Errors stay on the page until the user has read them.
    if (!steps.some((step) => step.error)) continueTo("connect", created);
    else if (created.jobs.length + created.monitors.length > 0) setPartial(created);
  };
  return (
    <div ref={top} className="grid start-preview">
      <Conversion converted={converted} />
      {taken.length > 0 && !replaces ? (
        <TakenNames names={taken} onPrefix={onPrefix} onReplace={() => setReplaces(true)} />
      ) : (
        proposal && <Plan proposal={proposal} onApplied={onApplied} />
      )}
      {replaces && proposal?.steps.every((step) => step.action === "keep") && (
        <div className="start-actions">
          <Button size="sm" onClick={() => onApplied(proposal.steps)}>
            Continue
          </Button>
        </div>
      )}
      {partial && (
        <div className="start-actions">
          <Button size="sm" onClick={() => continueTo("connect", partial)}>
            Continue
          </Button>
        </div>
      )}
    </div>
  );
}

/** What each entry of the file becomes, or why it is left out. */
function Conversion({
  converted: { format, imported, skipped, warnings, user_column },
}: {
  converted: ImportOut;
}) {
  return (
    <Panel title="Conversion" aside={`Format: ${format}${user_column ? " with users" : ""}`}>
      <div className="findings">
        {imported.length === 0 && <strong className="tone-bad">Nothing can be imported.</strong>}
        {imported.length + skipped.length === 0 && <span>Nothing in the text has a schedule.</span>}
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it must be scrollable with the keyboard */}
        <ul tabIndex={0} aria-label="Entries" className="start-entries">
          {skipped.slice(0, MAX_ROWS).map(({ location, reason }) => (
            <li key={`${location} ${reason}`}>
              <span className="tone-bad">Left out</span>
              <div>
                {location}
                <div className="dim">{forBrowser(reason)}</div>
              </div>
            </li>
          ))}
          {imported.slice(0, MAX_ROWS).map(({ section, name, location, notes, replacement }) => (
            <li key={`${section}/${name}`}>
              <span>{SECTIONS[section]}</span>
              <div>
                <strong>{name}</strong> <span className="dim">{location}</span>
                {/* A rewritten line needs the CLI on the host. The next step has lines that do not. */}
                {notes
                  .filter((note) => !(replacement && note.endsWith(replacement)))
                  .map((note) => (
                    <div className="dim" key={note}>
                      {forBrowser(note)}
                    </div>
                  ))}
              </div>
            </li>
          ))}
        </ul>
        {Math.max(imported.length, skipped.length) > MAX_ROWS && (
          <span className="dim">The list is cut after {MAX_ROWS} entries.</span>
        )}
        {warnings.map((warning) => (
          <span className="tone-warn" key={warning}>
            Warning: {forBrowser(warning)}
          </span>
        ))}
      </div>
    </Panel>
  );
}
