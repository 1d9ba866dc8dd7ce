import { Button, Textarea, TextInput } from "@mantine/core";
import { Link, useParams, useSearchParams } from "react-router";
import type { MonitorOut } from "../api/schema";
import { TagsField } from "../components/KnownTags";
import { Panel } from "../components/Panel";
import { SchedulePreview, useSchedulePreview, withPreviewErrors } from "../editor/Preview";
import { ScheduleFields } from "../editor/ScheduleFields";
import { Advanced, DurationInput, EditResource, FormPage, NameInput, Section } from "../forms";
import { scheduleFrom } from "../lib/form";
import { AdvancedFields } from "../monitors/AdvancedFields";
import { AlertConditionFields } from "../monitors/AlertConditionFields";
import { MONITOR, type MonitorEditor, NEW_MONITOR, usesMoreOptions } from "../monitors/form";
import { NotificationFields } from "../monitors/NotificationFields";
import { SuccessCriteriaFields } from "../monitors/SuccessCriteriaFields";
import { NumberFields } from "../numbers/NumberFields";
import "../monitors/monitors.css";

export default function MonitorEditorPage({
  onSaved,
}: {
  onSaved?: (monitor: MonitorOut) => void;
}) {
  const { ref } = useParams();
  const [params] = useSearchParams();
  const original = ref ? undefined : (params.get("from") ?? undefined);
  return (
    <EditResource
      resource={MONITOR}
      name={ref ?? original}
      blank={NEW_MONITOR}
      copy={!!original}
      onSaved={onSaved}
    >
      {(editor) => <MonitorForm editor={editor} title={original && `Duplicate ${original}`} />}
    </EditResource>
  );
}

function MonitorForm({ editor, title }: { editor: MonitorEditor; title?: string }) {
  const { form, set } = editor;
  const preview = useSchedulePreview(scheduleFrom(form));
  // Only the API can set an empty list, and the form keeps it.
  const isMuted = editor.stored?.channels?.length === 0;
  const defaultGrace = preview.data?.monitor_grace;
  return (
    <FormPage
      editor={editor}
      title={title}
      intro={
        !editor.stored &&
        !title && (
          <>
            Laravel, Sidekiq, Node.js, Oban and others can create their monitors through Sentry's
            SDK.{" "}
            <Link className="link" to="/start/import?from=sentry">
              Connect the SDK
            </Link>
          </>
        )
      }
      aside={
        <>
          {form.scheduled && (
            <SchedulePreview title="Expected runs" preview={preview} allowUnsavable />
          )}
          {!editor.stored && (
            <Panel title="Next step">
              <span className="dim">
                You get a ping URL and snippets for cron, systemd, Kubernetes and more.
              </span>
            </Panel>
          )}
        </>
      }
    >
      <Section>
        <NameInput editor={editor} renames withAsterisk placeholder="nightly-backup" />
      </Section>
      <Section title="Schedule" plain>
        <p style={{ display: "flex", flexWrap: "wrap", alignItems: "center", gap: "4px 8px" }}>
          {form.scheduled
            ? "When the job runs, in its machine's time zone."
            : "This monitor cannot miss a run, so a job that stops raises no alert."}
          <Button
            variant="default"
            size="compact-xs"
            onClick={() => set({ scheduled: !form.scheduled })}
          >
            {form.scheduled ? "Use no schedule" : "Use a schedule"}
          </Button>
        </p>
        {form.scheduled && (
          <ScheduleFields
            subject="monitor"
            value={form.schedule}
            onChange={(change) => set({ schedule: { ...form.schedule, ...change } })}
            errors={withPreviewErrors(editor.errors, preview, true)}
          />
        )}
      </Section>
      {form.scheduled && (
        <Section>
          <DurationInput
            label="Grace period"
            description="How late a run may be before you are alerted."
            placeholder={defaultGrace ? `${defaultGrace} (default)` : "Default"}
            {...editor.input("grace")}
          />
        </Section>
      )}
      <Advanced
        title="More options"
        summary="Tags, thresholds, channels"
        open={usesMoreOptions(form)}
      >
        <TextInput label="Title" description="Optional display name." {...editor.input("title")} />
        <TagsField
          label="Tags"
          description="For filters and alert rules."
          {...editor.list("tags")}
        />
        <Textarea label="Description" autosize minRows={1} {...editor.input("description", 12)} />
        <AlertConditionFields editor={editor} />
        <Advanced
          title="Notifications"
          summary={
            form.channels.join(", ") ||
            (isMuted ? "Nobody is alerted" : "Rules and default channels")
          }
          open={Boolean(
            form.channels.length || form.parent || form.mention || form.owner || form.links.length,
          )}
          plain
        >
          <NotificationFields form={form} set={set} errors={editor.errors} />
        </Advanced>
        <SuccessCriteriaFields editor={editor} />
        <NumberFields kind="monitors" editor={editor} />
        <AdvancedFields editor={editor} />
      </Advanced>
    </FormPage>
  );
}
