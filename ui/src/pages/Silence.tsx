import { useParams, useSearchParams } from "react-router";
import { SilenceFields } from "../alerts/SilenceFields";
import { describeScope } from "../alerts/scope";
import {
  describeSilenceTimes,
  lacksScope,
  newSilence,
  recurringOf,
  SILENCE,
  type SilenceForm,
  silenceDurationMs,
  silenceName,
} from "../alerts/silenceForm";
import type { JobIn } from "../api/schema";
import { Panel } from "../components/Panel";
import { useNow } from "../components/Time";
import { useSchedulePreview } from "../editor/Preview";
import { EditResource, FormPage } from "../forms";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { clockTime, formatDay } from "../lib/time";
import { knownValues } from "../lib/useUrlState";

export default function Silence() {
  const [params] = useSearchParams();
  const names = params.getAll("name");
  const blank: SilenceForm = {
    ...newSilence(useZone()),
    name: silenceName(
      names.map((name) => ({ name })),
      serverTime.now(),
    ),
    when: { kinds: knownValues(params.getAll("kind"), ["job", "monitor"]), names, tags: [] },
  };
  return (
    <EditResource resource={SILENCE} name={useParams().ref} blank={blank} variant={names.join()}>
      {(editor) => (
        <FormPage editor={editor} aside={<Summary form={editor.form} />}>
          <SilenceFields editor={editor} />
        </FormPage>
      )}
    </EditResource>
  );
}

/** The silence in a sentence, and its next periods. */
function Summary({ form }: { form: SilenceForm }) {
  const zone = useZone();
  const now = useNow();
  const recurring = recurringOf(form);
  const durationMs = silenceDurationMs(form);
  const [from, until] = [Date.parse(form.starts_at), Date.parse(form.ends_at)];
  // Start the preview at the period that is under way when the silence starts.
  const start =
    from - durationMs > now ? { starts_at: new Date(from - durationMs).toISOString() } : {};
  const preview = useSchedulePreview(
    (recurring && { ...recurring, ...start }) as JobIn["schedule"],
  );
  const periods = (recurring && !preview.error ? (preview.data?.items ?? []) : [])
    .map(({ fire_time }) => Date.parse(fire_time))
    .map((at) => [Math.max(at, from || 0), Math.min(at + durationMs, until || Infinity)] as const)
    .filter(([begins, ends]) => begins < ends);
  const formatDateTime = (at: number) => `${formatDay(at, zone)} ${clockTime(at, zone, false)}`;
  return (
    <Panel title="Summary">
      <div role="status" data-testid="words">
        Alerts are silenced for{" "}
        <strong>{lacksScope(form) ? "nothing yet" : describeScope(form.when)}</strong>,{" "}
        {describeSilenceTimes(form, zone, now)}.
        {form.passes && (
          <div>
            {form.passes === "critical" ? "Critical" : "Warning and critical"} alerts are still
            sent.
          </div>
        )}
      </div>
      {periods.length > 0 && (
        <ul className="next-times" aria-label="Next times">
          {periods.slice(0, 4).map(([begins, ends]) => (
            <li key={ends} className="num">
              {formatDateTime(begins)} to {formatDateTime(ends)}
              {form.timezone !== zone && <span className="dim">{zone}</span>}
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
}
