import { Button, TagsInput, Textarea } from "@mantine/core";
import { IconSend } from "@tabler/icons-react";
import { useMutation } from "@tanstack/react-query";
import { useEffect, useRef } from "react";
import { useParams, useSearchParams } from "react-router";
import { ContactFields } from "../alerts/ContactFields";
import { tryJob } from "../api/jobs";
import type { JobOut } from "../api/schema";
import { AttemptView, ErrorExplanation, RequestView } from "../components/AttemptView";
import { confirmIfAtMostOnce } from "../components/confirmIfAtMostOnce";
import { Guarded } from "../components/Guarded";
import { ChannelsField, TagsField } from "../components/KnownTags";
import { LinkButton } from "../components/LinkButton";
import { Panel } from "../components/Panel";
import { ParentFields } from "../dependencies/ParentFields";
import { useOfferedValues } from "../dependencies/useOfferedValues";
import { useParentSchedule } from "../dependencies/useParentSchedule";
import { CurlImport } from "../editor/CurlImport";
import { defaultJobName } from "../editor/defaultName";
import { HandlerField } from "../editor/HandlerField";
import { usedOptions } from "../editor/moreOptions";
import { ParameterFields } from "../editor/ParameterFields";
import {
  ImportanceField,
  PolicyFields,
  policySummary,
  RetryFields,
  retrySummary,
} from "../editor/PolicyFields";
import { SchedulePreview, useSchedulePreview, withPreviewErrors } from "../editor/Preview";
import { JOB } from "../editor/resource";
import { SameRunnerField } from "../editor/SameRunnerField";
import { ScheduleFields } from "../editor/ScheduleFields";
import { TargetFields } from "../editor/TargetFields";
import {
  Advanced,
  DurationInput,
  type Editor,
  EditResource,
  FormPage,
  NameInput,
  Section,
} from "../forms";
import { useDeclaration } from "../job/useDeclaration";
import { jsonEqual } from "../lib/definition";
import { type JobForm, NEW_JOB, newChildForm, scheduleFrom } from "../lib/form";
import { jobPath } from "../lib/paths";
import { describeRetention } from "../lib/retention";
import { NumberFields } from "../numbers/NumberFields";
import { JobRehearsal } from "../rehearsal/JobRehearsal";
import { RestartAdvice } from "../runners/RestartAdvice";
import { TARGETS } from "../targets";
import { ParameterNames } from "../targets/WithPlaceholders";

export default function EditorPage({ onSaved }: { onSaved?: (job: JobOut) => void }) {
  const { ref } = useParams();
  const [params] = useSearchParams();
  const original = ref ? undefined : (params.get("from") ?? undefined);
  const parent = params.get("after") || undefined;
  return (
    <EditResource
      resource={JOB}
      onSaved={onSaved}
      name={ref ?? original}
      blank={parent ? newChildForm(parent) : NEW_JOB}
      variant={parent}
      copy={!!original}
    >
      {(editor) => <JobEditor editor={editor} title={original && `Duplicate ${original}`} />}
    </EditResource>
  );
}

function JobEditor({ editor, title }: { editor: Editor<JobForm, JobOut>; title?: string }) {
  const { form, set, stored } = editor;
  const follows = form.schedule.kind === "after";
  const hasOwnSchedule = !follows && form.schedule.kind !== "on_demand";
  const inherited = useParentSchedule(follows ? form.after[0] : undefined);
  const schedule = hasOwnSchedule ? scheduleFrom(form) : inherited;
  const preview = useSchedulePreview(schedule);
  const allowUnsavable =
    follows || (stored !== null && jsonEqual(schedule, scheduleFrom(editor.initial)));
  const errors = hasOwnSchedule
    ? withPreviewErrors(editor.errors, preview, allowUnsavable)
    : editor.errors;
  const { testCallUnavailable } = TARGETS[form.target.kind];
  const testCall = useMutation({
    mutationFn: async () => tryJob(editor.validated()),
    onMutate: () => editor.setProblem(null),
    onError: (error) => editor.setProblem({ title: "Could not send the test call", error }),
  });
  const used = usedOptions(form);
  const offered = useOfferedValues(form.schedule.kind === "on_demand" ? [] : form.after);
  const inheritable = offered.size > 0 ? `; can inherit ${[...offered.keys()].join(", ")}` : "";
  const declared = useDeclaration(stored);
  if (stored && declared) {
    return (
      <>
        <div className="page-head">
          <h1>{stored.name} is defined in code</h1>
        </div>
        <p>{declared} You can still pause and run it.</p>
        <LinkButton to={jobPath(stored)}>Open the job</LinkButton>
      </>
    );
  }
  return (
    <FormPage
      editor={editor}
      title={title}
      actions={
        <Guarded reason={editor.refusal ?? testCallUnavailable ?? null}>
          {(disabled) => (
            <Button
              variant="default"
              size="sm"
              leftSection={<IconSend size={15} aria-hidden="true" />}
              loading={testCall.isPending}
              disabled={disabled}
              onClick={() =>
                confirmIfAtMostOnce("Send a test call?", "Send", form.delivery, () =>
                  testCall.mutate(),
                )
              }
            >
              Send test call
            </Button>
          )}
        </Guarded>
      }
      aside={
        <>
          {schedule && <SchedulePreview preview={preview} allowUnsavable={allowUnsavable} />}
          {testCall.data && <TestResult testCall={testCall.data} />}
          <JobRehearsal definition={editor.definition} saved={stored?.name ?? null} />
          {!testCall.data && !testCallUnavailable && <TestResult testCall={undefined} />}
        </>
      }
    >
      <Section>
        <NameInput
          editor={editor}
          renames
          description="Optional. Use a-z, 0-9, dot, dash or underscore."
          placeholder={stored ? undefined : defaultJobName(editor.definition)}
        />
      </Section>
      <Section title="Schedule" plain>
        <ScheduleFields
          value={form.schedule}
          onChange={(change) => set({ schedule: { ...form.schedule, ...change } })}
          errors={errors}
          parents={<ParentFields editor={editor} />}
        />
      </Section>
      <Section title="Target" plain>
        <ParameterNames value={form.params.map((row) => row.name.trim()).filter(Boolean)}>
          <CurlImport editor={editor}>
            {(controls) => (
              <TargetFields
                intro={controls}
                value={form.target}
                onChange={(change) => set({ target: { ...form.target, ...change } })}
                errors={errors}
              />
            )}
          </CurlImport>
        </ParameterNames>
      </Section>
      <Section>
        <ImportanceField
          form={form}
          set={set}
          stored={jsonEqual(form.schedule, editor.initial.schedule) ? stored : null}
        />
      </Section>
      <Advanced
        title="More options"
        summary={`Tags, retries, parameters${inheritable}`}
        open={Object.values(used).includes(true)}
      >
        <TagsField
          label="Tags"
          description="For filters, and to choose who is alerted."
          {...editor.list("tags")}
        />
        <Textarea
          label="Description"
          description="Shown in alerts."
          autosize
          minRows={1}
          {...editor.input("description")}
        />
        <Advanced
          title="Parameters"
          open={used.params}
          summary={form.params.map((row) => row.name).join(", ") || `None${inheritable}`}
          plain
        >
          <ParameterFields
            rows={form.params}
            offered={offered}
            target={editor.definition?.target as object | undefined}
            onChange={(params) => set({ params })}
            errors={errors}
          />
        </Advanced>
        <Advanced
          title="Dependencies"
          summary={dependencySummary(form)}
          open={(hasOwnSchedule && used.parents) || used.handler}
        >
          {hasOwnSchedule && <ParentFields editor={editor} />}
          <SameRunnerField editor={editor} />
          <HandlerField editor={editor} />
        </Advanced>
        <Advanced title="Retries" summary={retrySummary(form)} open={used.retries} plain>
          <RetryFields form={form} set={set} errors={errors} />
        </Advanced>
        <Advanced
          title="Overlapping and missed runs"
          summary={policySummary(form)}
          open={used.policies}
          plain
        >
          <PolicyFields form={form} set={set} errors={errors} />
        </Advanced>
        <NumberFields kind="jobs" editor={editor} />
        <Advanced title="Output" summary={outputSummary(form)} open={used.output}>
          <ChannelsField
            label="Send output to"
            description="These channels get the output of each run that has any, also after a success."
            {...editor.list("notify_output")}
          />
          {/* Names that no longer apply stay in view, with the server's error. */}
          {(canGiveOutputs(form) || form.outputs.length > 0) && (
            <TagsInput
              label="Outputs"
              description={`Values that later jobs inherit. ${howToGiveOutputs(form)}`}
              placeholder="Type a name and press Enter"
              splitChars={[",", " "]}
              isDuplicate={(name, names) => names.includes(name)}
              {...editor.list("outputs")}
            />
          )}
        </Advanced>
        <Advanced
          title="Retention"
          summary={describeRetention(form) || "Server default"}
          open={used.retention}
        >
          <DurationInput
            label="Keep runs for"
            description="From 1d to 10 years. Replaces the server's settings."
            placeholder="Server default"
            {...editor.input("retention")}
          />
          <DurationInput
            label="Keep successes for"
            description="Retries, backfills and the 50 newest runs stay."
            placeholder={form.retention || "Server default"}
            {...editor.input("success_retention")}
          />
        </Advanced>
        <Advanced
          title="Owner and links"
          summary={form.owner || "Shown in alerts"}
          open={used.contact}
        >
          <ContactFields form={form} set={set} errors={errors} />
        </Advanced>
      </Advanced>
    </FormPage>
  );
}

function dependencySummary({ schedule, after, on_failure, target }: JobForm): string {
  const parents = schedule.kind === "on_demand" ? "" : after.join(", ");
  const handler = on_failure.trim() && `On failure: ${on_failure}`;
  const host =
    target.kind === "command" &&
    { "": "", true: "Same host", false: "Any host" }[target.same_runner];
  return [parents, host, handler].filter(Boolean).join(" · ") || "None";
}

function canGiveOutputs({ target: { kind, all_runners } }: JobForm): boolean {
  return kind === "url" || kind === "function" || (kind === "command" && !all_runners);
}

function howToGiveOutputs({ target, outputs: [name = "file"] }: JobForm): string {
  return target.kind === "command"
    ? `Write each to its file: echo "$${name}" > "$TOCSIN_OUTPUT_${name.toUpperCase()}"`
    : `Return each as a member of a JSON object: {"${name}": "…"}`;
}

function outputSummary({ notify_output, outputs }: JobForm): string {
  const given = outputs.length > 0 && `Gives ${outputs.join(", ")}`;
  return [notify_output.join(", "), given].filter(Boolean).join(" · ") || "Not sent";
}

function TestResult({ testCall }: { testCall: Awaited<ReturnType<typeof tryJob>> | undefined }) {
  const panel = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (testCall) panel.current?.scrollIntoView({ block: "nearest", behavior: "smooth" });
  }, [testCall]);
  const attempt = testCall?.attempt;
  if (!testCall || !attempt) {
    return (
      <Panel title="Test call">
        <span className="dim">
          Sends one request with the current settings and shows the response. It is not stored or
          retried.
        </span>
      </Panel>
    );
  }
  return (
    <div ref={panel} data-testid="test-call">
      <Panel title="Test call" flush>
        {attempt.error_kind && (
          <div style={{ padding: "0 14px 10px" }}>
            <ErrorExplanation kind={attempt.error_kind} status={attempt.http_status}>
              <RestartAdvice message={attempt.error} />
            </ErrorExplanation>
          </div>
        )}
        <AttemptView attempt={attempt} />
        {testCall.request && (
          <div style={{ padding: "0 14px 14px" }}>
            <div className="dim" style={{ marginBottom: 4 }}>
              Request
            </div>
            <RequestView request={testCall.request} />
          </div>
        )}
      </Panel>
    </div>
  );
}
