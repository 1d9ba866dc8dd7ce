import { Button, type ButtonProps, Menu } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconBellOff, IconChevronDown } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { messageOf } from "../api/problem";
import type { SubjectKind } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { dateOf, moment } from "../lib/time";
import { silenceChanges } from "./queries";
import { listed } from "./scope";
import { nextMorning, silenceName } from "./silenceForm";

interface Silent {
  kind: SubjectKind;
  name: string;
}

/** Lets nobody be told of some jobs or monitors for a while: two clicks, and one to undo it. */
export function SilenceMenu({ subjects, ...rest }: ButtonProps & { subjects: readonly Silent[] }) {
  const client = useQueryClient();
  const zone = useZone();
  const { refusal } = useSession();
  const morning = useTicking(() => nextMorning(serverTime.now(), zone));
  const names = subjects.map((one) => one.name);
  const kinds = [...new Set(subjects.map((one) => one.kind))];
  const refresh = () => client.invalidateQueries({ queryKey: ["silences"] });
  const complain = (error: unknown) =>
    notifications.show({ color: "red", title: "Not done", message: messageOf(error) });
  const undo = useMutation({
    mutationFn: silenceChanges.remove,
    onError: complain,
    onSettled: refresh,
  });
  const silence = useMutation({
    mutationFn: (until: number) =>
      silenceChanges.put(silenceName(subjects, serverTime.now()), {
        when: { kinds, names },
        starts_at: new Date(serverTime.now()).toISOString(),
        ends_at: new Date(until).toISOString(),
      }),
    onSuccess: ({ name, ends_at }) => {
      const id = `silence-${name}`;
      const until = moment(Date.parse(ends_at ?? ""), zone, serverTime.now());
      notifications.show({
        id,
        autoClose: 8_000,
        message: (
          <div style={{ display: "flex", gap: 12 }}>
            <span className="grow">
              Alerts are silenced for {listed(names)} until {until}.
            </span>
            <button
              type="button"
              className="sort"
              style={{ fontWeight: 600, textDecoration: "underline" }}
              onClick={() => {
                notifications.hide(id);
                undo.mutate(name);
              }}
            >
              Undo
            </button>
          </div>
        ),
      });
    },
    onError: complain,
    onSettled: refresh,
  });
  const today = dateOf(morning, zone) === dateOf(serverTime.now(), zone);
  const more = new URLSearchParams([
    ...(kinds.length === 1 ? [["kind", kinds[0] as string]] : []),
    ...names.map((name) => ["name", name]),
  ]);
  return (
    <Guarded reason={refusal("editor")}>
      {(disabled) => (
        <Menu position="bottom-end" width={210} disabled={disabled}>
          <Menu.Target>
            <Button
              variant="default"
              leftSection={<IconBellOff size={15} aria-hidden="true" />}
              rightSection={<IconChevronDown size={13} aria-hidden="true" />}
              {...rest}
              disabled={disabled}
              loading={silence.isPending}
            >
              Silence
            </Button>
          </Menu.Target>
          <Menu.Dropdown>
            <Menu.Item onClick={() => silence.mutate(serverTime.now() + 3_600_000)}>
              For 1 hour
            </Menu.Item>
            <Menu.Item onClick={() => silence.mutate(morning)}>
              Until {today ? "" : "tomorrow "}08:00
            </Menu.Item>
            <Menu.Divider />
            <Menu.Item component={Link} to={`/silences/new?${more}`}>
              Other times…
            </Menu.Item>
          </Menu.Dropdown>
        </Menu>
      )}
    </Guarded>
  );
}
