import { TagsInput, Textarea, TextInput } from "@mantine/core";
import { useParams, useSearchParams } from "react-router";
import { Panel } from "../components/Panel";
import { Segments } from "../components/Segments";
import { SchedulePreview, useSchedulePreview, withPreviewErrors } from "../editor/Preview";
import { ScheduleFields } from "../editor/ScheduleFields";
import { EditResource, FormPage, NameInput, Section } from "../forms";
import { scheduleFrom } from "../lib/form";
import { AdvancedFields } from "../monitors/AdvancedFields";
import { AlertConditionFields } from "../monitors/AlertConditionFields";
import { MONITOR, type MonitorEditor, NEW_MONITOR } from "../monitors/form";
import { NotificationFields } from "../monitors/NotificationFields";
import { SuccessCriteriaFields } from "../monitors/SuccessCriteriaFields";
import "../monitors/monitors.css";

export default function MonitorEditorPage() {
  const { ref } = useParams();
  const [params] = useSearchParams();
  const original = ref ? undefined : (params.get("from") ?? undefined);
  return (
    <EditResource resource={MONITOR} name={ref ?? original} blank={NEW_MONITOR} copy={!!original}>
      {(editor) => <MonitorForm editor={editor} title={original && `Duplicate ${original}`} />}
    </EditResource>
  );
}

function MonitorForm({ editor, title }: { editor: MonitorEditor; title?: string }) {
  const { form, set } = editor;
  const preview = useSchedulePreview(scheduleFrom(form));
  return (
    <FormPage
      editor={editor}
      title={title}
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
        <TextInput label="Title" description="Optional display name." {...editor.input("title")} />
        <Textarea label="Description" autosize minRows={1} {...editor.input("description")} />
        <TagsInput label="Tags" {...editor.list("tags")} />
      </Section>
      <Section title="Schedule" description="A missed run raises an alert." plain>
        <div className="choice">
          <Segments
            label="Scheduling"
            data={[
              { value: "scheduled", label: "On a schedule" },
              { value: "any", label: "No schedule" },
            ]}
            value={form.scheduled ? "scheduled" : "any"}
            onChange={(value) => set({ scheduled: value === "scheduled" })}
          />
        </div>
        {form.scheduled ? (
          <ScheduleFields
            subject="monitor"
            value={form.schedule}
            onChange={(change) => set({ schedule: { ...form.schedule, ...change } })}
            errors={withPreviewErrors(editor.errors, preview, true)}
          />
        ) : (
          <span className="dim">Only failures and runs that take too long raise an alert.</span>
        )}
      </Section>
      <AlertConditionFields editor={editor} />
      <Section title="Notifications" plain>
        <NotificationFields form={form} set={set} errors={editor.errors} />
      </Section>
      <SuccessCriteriaFields editor={editor} />
      <AdvancedFields editor={editor} />
    </FormPage>
  );
}
