import { Switch } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useParams, useSearchParams } from "react-router";
import { silenceChanges, silencesQuery } from "../alerts/queries";
import { SettingPage } from "../alerts/SettingPage";
import { SilenceFields } from "../alerts/SilenceFields";
import { scopeWords } from "../alerts/scope";
import {
  lastsOf,
  newSilence,
  recurringOf,
  type SilenceForm,
  silenceFormOf,
  silenceFrom,
  silenceName,
  timesOf,
} from "../alerts/silenceForm";
import type { JobIn, SilenceOut } from "../api/schema";
import { Lines, Panel } from "../components/Panel";
import { Problem } from "../components/Problem";
import { useNow } from "../components/Time";
import { useSchedulePreview } from "../editor/Preview";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { clockTime, dayOf } from "../lib/time";
import { useTitle } from "../lib/useTitle";
import { someOf } from "../lib/useUrlState";
import { NotFound } from "./NotFound";

export default function Silence() {
  const { ref } = useParams();
  const silences = useQuery({ ...silencesQuery(), refetchInterval: false });
  useTitle(ref ? `${ref} · Silence` : "New silence");
  if (silences.error && !silences.data) {
    return <Problem error={silences.error} retry={() => void silences.refetch()} />;
  }
  if (!silences.data) {
    return (
      <section className="panel">
        <Lines count={8} />
      </section>
    );
  }
  const silence = silences.data.items.find((one) => one.name === ref);
  if (ref && !silence) return <NotFound what="silence" why="It may have been deleted." />;
  return <Editor key={ref ?? ""} silence={silence ?? null} all={silences.data.items} />;
}

function Editor({ silence, all }: { silence: SilenceOut | null; all: readonly SilenceOut[] }) {
  const zone = useZone();
  const [params] = useSearchParams();
  const [form, setForm] = useState<SilenceForm>(() => {
    if (silence) return silenceFormOf(silence, zone);
    const names = params.getAll("name");
    return {
      ...newSilence(zone),
      name: silenceName(names.length ? [{ name: names[0] as string }] : [], serverTime.now()),
      when: { kinds: someOf(params.getAll("kind"), ["job", "monitor"]), names, tags: [] },
    };
  });
  const set = (change: Partial<SilenceForm>) => setForm((before) => ({ ...before, ...change }));
  return (
    <SettingPage
      word="silence"
      name={silence?.name ?? null}
      typed={form.name}
      setName={(name) => set({ name })}
      taken={all.map((one) => one.name)}
      save={() => silenceChanges.put(silence?.name ?? form.name.trim(), silenceFrom(form))}
      remove={() => silenceChanges.remove(silence?.name ?? "")}
      loses="Alerts resume, and the silence disappears from the history."
      aside={<InWords form={form} />}
    >
      {(errors) => (
        <>
          <SilenceFields form={form} set={set} errors={errors} />
          <section className="form-section">
            <Switch
              label="On"
              checked={form.enabled}
              onChange={(event) => set({ enabled: event.currentTarget.checked })}
            />
          </section>
        </>
      )}
    </SettingPage>
  );
}

/** What a silence says, and when it holds next. */
function InWords({ form }: { form: SilenceForm }) {
  const zone = useZone();
  const now = useNow();
  const preview = useSchedulePreview(recurringOf(form) as JobIn["schedule"]);
  const lasts = lastsOf(form);
  const next = form.kind === "once" || preview.error ? [] : (preview.data?.items ?? []);
  return (
    <Panel title="In words">
      <div role="status" data-testid="words">
        Alerts are silenced for <strong>{scopeWords(form.when)}</strong>, {timesOf(form, zone, now)}
        .
        {form.passes && (
          <div>
            {form.passes === "critical" ? "What is critical" : "Warnings and what is critical"} is
            still sent.
          </div>
        )}
      </div>
      {next.length > 0 && !Number.isNaN(lasts) && (
        <ul className="next-times">
          {next.slice(0, 4).map(({ fire_time }) => {
            const begins = Date.parse(fire_time);
            return (
              <li key={fire_time} className="num">
                {weekly(begins, zone)} to {weekly(begins + lasts, zone)}
              </li>
            );
          })}
        </ul>
      )}
    </Panel>
  );
}

/** `Fri 22:00`. */
function weekly(at: number, zone: string): string {
  return `${dayOf(at, zone).split(" ")[0]} ${clockTime(at, zone, false)}`;
}
