import { Button, Stack } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { IconPlus } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import type { BusinessCalendarOut } from "../api/schema";
import { useSession } from "../api/session";
import { RunChanges } from "../calendars/ClosedDays";
import {
  calendarPage,
  calendarsQuery,
  describeSource,
  formatDate,
  refreshCalendar,
} from "../calendars/calendar";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { SkeletonLines } from "../components/Panel";
import { showFailure } from "../components/Toasts";
import { serverTime } from "../lib/clock";
import { ALL_TAGS } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";

const WARNING_MS = 90 * 86_400_000;

export default function Calendars() {
  useTitle("Calendars");
  const { data, error, refetch } = useQuery(calendarsQuery);
  const refused = useSession().refusal("define", ALL_TAGS);
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Calendars</h1>
          <div className="dim">Business days and holidays for jobs, monitors and silences.</div>
        </div>
        <div className="actions">
          <Guarded reason={refused}>
            {(disabled) => (
              <LinkButton
                to="/calendars/new"
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
              >
                New calendar
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      {error && !data ? (
        <ErrorNote error={error} retry={() => void refetch()} />
      ) : (
        <section className="panel" aria-label="Calendars">
          {!data ? (
            <SkeletonLines />
          ) : data.items.length === 0 ? (
            <div className="blank">
              No calendars yet. Create one to skip holidays, or to run on the last business day of
              the month.
            </div>
          ) : (
            <ul className="entries">
              {data.items.map((calendar) => (
                <Row key={calendar.name} calendar={calendar} refused={refused} />
              ))}
            </ul>
          )}
        </section>
      )}
    </>
  );
}

function Row({ calendar, refused }: { calendar: BusinessCalendarOut; refused: string | null }) {
  const now = serverTime.now();
  const today = new Date(now).toISOString().slice(0, 10);
  const next = calendar.days.find((day) => !day.open && day.date >= today);
  const until = calendar.known_until;
  return (
    <li className="entry">
      <div className="entry-text">
        <Link className="name entry-name" to={calendarPage(calendar.name)}>
          {calendar.name}
        </Link>
        {calendar.description && <div className="dim wrap">{calendar.description}</div>}
        <div className="dim wrap">
          {describeSource(calendar)}.{" "}
          {next && `Next holiday: ${formatDate(next.date)}${next.name && ` (${next.name})`}. `}
          {until && (
            <span className={Date.parse(until) - now <= WARNING_MS ? "tone-warn" : undefined}>
              Known until {formatDate(until)}.
            </span>
          )}
        </div>
      </div>
      {calendar.library && <RefreshButton name={calendar.name} refused={refused} />}
    </li>
  );
}

/** Shows what a refresh would change, and stores it once the user agrees. */
function RefreshButton({ name, refused }: { name: string; refused: string | null }) {
  const client = useQueryClient();
  const refresh = useMutation({
    mutationFn: (dryRun: boolean) => refreshCalendar(name, dryRun),
    onError: (error) => showFailure("Could not refresh", error),
    onSuccess(change, dryRun) {
      if (!dryRun) {
        notifications.show({ message: `${name} refreshed` });
        void client.invalidateQueries();
        return;
      }
      const { library, known_until } = change.calendar;
      modals.openConfirmModal({
        title: `Refresh ${name}?`,
        children: (
          <Stack gap="xs">
            <div>
              This stores the dates of {library}
              {known_until && ` until ${formatDate(known_until)}`}.
            </div>
            <RunChanges change={change} />
          </Stack>
        ),
        labels: { confirm: "Refresh", cancel: "Cancel" },
        onConfirm: () => refresh.mutate(false),
      });
    },
  });
  return (
    <Guarded reason={refused}>
      {(disabled) => (
        <Button
          variant="default"
          aria-label={`Refresh ${name}`}
          disabled={disabled}
          loading={refresh.isPending}
          onClick={() => refresh.mutate(true)}
        >
          Refresh
        </Button>
      )}
    </Guarded>
  );
}
