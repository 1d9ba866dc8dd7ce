import { Button, Menu, NativeSelect } from "@mantine/core";
import { IconBellOff, IconChevronDown } from "@tabler/icons-react";
import { useMutation } from "@tanstack/react-query";
import { Link } from "react-router";
import { api, unwrap } from "../api/client";
import type { SubjectKind } from "../api/schema";
import { useSession } from "../api/session";
import { askForNote } from "../components/askForNote";
import { Guarded } from "../components/Guarded";
import { showActionToast } from "../components/showActionToast";
import { useTicking } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { serverTime } from "../lib/clock";
import { ALL_TAGS } from "../lib/permissions";
import { useZone } from "../lib/prefs";
import { compactTime, dateOf } from "../lib/time";
import { abbreviateList } from "./scope";
import { nextMorning } from "./silenceForm";
import { useEndSilences, useRefreshSilences } from "./useSilences";

const HOUR = 3_600_000;

interface Props {
  /** The resource whose silence route is called. */
  target: { kind: "job" | "monitor" | "incident"; id: string };
  /** The affected subjects, which prefill the form for a custom silence. */
  subjects: readonly { kind: SubjectKind; name: string }[];
}

/** A menu that silences a job, a monitor or the subjects of an incident that are still down. */
export function SilenceMenu({ target, subjects }: Props) {
  const zone = useZone();
  const { refusal } = useSession();
  const morning = useTicking(() => nextMorning(serverTime.now(), zone));
  const end = useEndSilences();
  const silence = useMutation({
    mutationFn: ({ duration, note }: { duration: number; note: string | null }) =>
      unwrap(
        api.POST(`/api/v1/${target.kind}s/{ref}/silence`, {
          params: { path: { ref: target.id } },
          body: { duration: Math.ceil(duration / 1_000), note },
        }),
      ),
    onSuccess: ({ items }) => {
      const until = compactTime(Date.parse(items[0]?.ends_at ?? ""), zone, serverTime.now());
      const names = abbreviateList(items.flatMap((created) => created.when.names));
      showActionToast(`Alerts are silenced for ${names} until ${until}.`, {
        Undo: () => end.mutate(items.map((created) => created.name)),
      });
    },
    onError: (error) => showFailure("Could not silence", error),
    onSettled: useRefreshSilences(),
  });
  const today = dateOf(morning, zone) === dateOf(serverTime.now(), zone);
  const choices: Record<string, () => number> = {
    "For 1 hour": () => HOUR,
    "For 4 hours": () => 4 * HOUR,
    // Add two seconds, because the server's time is only known to the second.
    [`Until ${today ? "" : "tomorrow "}08:00`]: () => morning + 2_000 - serverTime.now(),
  };
  const start = (choice: string, note: string | null) =>
    silence.mutate({ duration: choices[choice]?.() ?? HOUR, note });
  const askWithNote = () =>
    askForNote({
      title: "Silence with a note",
      fields: <NativeSelect name="choice" label="Duration" data={Object.keys(choices)} />,
      labels: { confirm: "Silence" },
      onConfirm: (note, form) => start(String(form.get("choice")), note),
    });
  const kinds = [...new Set(subjects.map((subject) => subject.kind))];
  const custom = new URLSearchParams([
    ...(kinds.length === 1 ? [["kind", kinds[0] as string]] : []),
    ...subjects.map(({ name }) => ["name", name]),
  ]);
  return (
    <Guarded reason={refusal("acknowledge")}>
      {(disabled) => (
        <Menu position="bottom-end" width={210} disabled={disabled}>
          <Menu.Target>
            <Button
              variant="default"
              leftSection={<IconBellOff size={15} aria-hidden="true" />}
              rightSection={<IconChevronDown size={13} aria-hidden="true" />}
              disabled={disabled}
              loading={silence.isPending}
            >
              Silence
            </Button>
          </Menu.Target>
          <Menu.Dropdown>
            {Object.keys(choices).map((choice) => (
              <Menu.Item key={choice} onClick={() => start(choice, null)}>
                {choice}
              </Menu.Item>
            ))}
            <Menu.Item onClick={askWithNote}>With a note…</Menu.Item>
            {refusal("define", ALL_TAGS) === null && (
              <>
                <Menu.Divider />
                <Menu.Item component={Link} to={`/silences/new?${custom}`}>
                  Custom…
                </Menu.Item>
              </>
            )}
          </Menu.Dropdown>
        </Menu>
      )}
    </Guarded>
  );
}
