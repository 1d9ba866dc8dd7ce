import { Button } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { silenceMutations, silencesQuery } from "../alerts/queries";
import { scopeTitle } from "../alerts/scope";
import {
  describeSilenceTimes,
  type SilenceForm,
  silenceFormOf,
  silenceFrom,
} from "../alerts/silenceForm";
import { useEndSilences } from "../alerts/useSilences";
import type { SilenceOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { Panel, SkeletonLines } from "../components/Panel";
import { useTicking } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { serverTime } from "../lib/clock";
import { ALL_TAGS } from "../lib/permissions";
import { useZone } from "../lib/prefs";
import { capitalize } from "../lib/text";
import { compactTime } from "../lib/time";
import { useTitle } from "../lib/useTitle";

export default function Silences() {
  useTitle("Silences");
  const silences = useQuery(silencesQuery());
  const { refusal } = useSession();
  const all = silences.data?.items ?? [];
  const parts = [
    ["Active", all.filter((silence) => silence.active)],
    ["Upcoming", all.filter((silence) => !silence.active && silence.next_at !== null)],
    [
      "Ended or disabled",
      all.filter((silence) => !silence.active && silence.next_at === null).reverse(),
    ],
  ] as const;
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Silences</h1>
          <div className="dim">Suppress alerts during maintenance or quiet hours.</div>
        </div>
        <div className="actions">
          <Guarded reason={refusal("define", ALL_TAGS)}>
            {(disabled) => (
              <LinkButton
                to="/silences/new"
                disabled={disabled}
                leftSection={<IconPlus size={15} aria-hidden="true" />}
              >
                New silence
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      {silences.error && !silences.data ? (
        <ErrorNote error={silences.error} retry={() => void silences.refetch()} />
      ) : !silences.data ? (
        <section className="panel">
          <SkeletonLines />
        </section>
      ) : all.length === 0 ? (
        <section className="panel">
          <div className="blank">
            No silences. Create one here, or with <em>Silence</em> on an incident, job or monitor.
          </div>
        </section>
      ) : (
        <div className="grid">
          {parts.map(
            ([title, group]) =>
              group.length > 0 && (
                <Panel key={title} title={title} flush>
                  <ul className="entries">
                    {group.map((silence) => (
                      <Row key={silence.name} silence={silence} />
                    ))}
                  </ul>
                </Panel>
              ),
          )}
        </div>
      )}
    </>
  );
}

function Row({ silence }: { silence: SilenceOut }) {
  const zone = useZone();
  const form = silenceFormOf(silence, zone);
  const description = useTicking(() => {
    const now = serverTime.now();
    const times = capitalize(describeSilenceTimes(form, zone, now));
    const until = silence.recurring && silence.until ? Date.parse(silence.until) : Number.NaN;
    return Number.isNaN(until) ? times : `${times} · now until ${compactTime(until, zone, now)}`;
  });
  return (
    <li className="entry" data-silence={silence.name} data-off={!silence.enabled || undefined}>
      <div className="entry-text">
        <Link className="name entry-name" to={`/silences/${encodeURIComponent(silence.name)}`}>
          {scopeTitle(silence.when)}
        </Link>{" "}
        <span className="dim">
          · {silence.name}
          {!silence.enabled && " · disabled"}
        </span>
        <div>{description}</div>
        {(silence.reason || silence.passes) && (
          <div className="dim wrap">
            {[
              silence.reason,
              silence.passes === "critical" && "critical alerts are still sent",
              silence.passes === "warning" && "warning and critical alerts are still sent",
            ]
              .filter(Boolean)
              .join(" · ")}
          </div>
        )}
      </div>
      <div className="entry-actions">
        <SilenceToggle silence={silence} form={form} />
      </div>
    </li>
  );
}

/** A button that ends a one-time silence, or enables or disables a recurring one. */
function SilenceToggle({ silence, form }: { silence: SilenceOut; form: SilenceForm }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const change = useMutation({
    mutationFn: (patch: Partial<SilenceForm>) =>
      silenceMutations.put(silence.name, silenceFrom({ ...form, ...patch })),
    onError: (error) => showFailure("Could not save", error),
    onSettled: () => client.invalidateQueries({ queryKey: ["silences"] }),
  });
  const once = form.kind === "once";
  const end = useEndSilences();
  if (once && !silence.active) return null;
  const label = once ? "End now" : silence.enabled ? "Disable" : "Enable";
  return (
    <Guarded reason={silence.quick ? refusal("acknowledge") : refusal("define", ALL_TAGS)}>
      {(disabled) => (
        <Button
          variant="default"
          disabled={disabled}
          loading={change.isPending || end.isPending}
          aria-label={`${label}: ${silence.name}`}
          onClick={() =>
            silence.quick
              ? end.mutate([silence.name])
              : change.mutate(
                  once
                    ? { lasts: "until", ends_at: new Date(serverTime.now()).toISOString() }
                    : { enabled: !silence.enabled },
                )
          }
        >
          {label}
        </Button>
      )}
    </Guarded>
  );
}
