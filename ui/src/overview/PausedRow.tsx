import { Button } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { subjectPath } from "../alerts/format";
import type { LongPauseOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { HealthIcon } from "../components/HealthBadge";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";
import { focusPage } from "../work/dialog";
import { ATTENTION, confirmPauses, pausesQuery } from "./queries";
import { ShowMore } from "./ShowMore";

const FIRST_PAUSES = 3;

/** The item about long pauses and silences, which a person can confirm one by one or together. */
export function PausedRow({ title }: { title: string }) {
  const [limit, setLimit] = useState(FIRST_PAUSES);
  const { data, error } = useQuery(pausesQuery(limit));
  return (
    <li className="entry" data-attention="paused">
      <span className="state tone-quiet" role="img" aria-label="Paused">
        <HealthIcon health="paused" size={15} />
      </span>
      <div className="entry-text">
        <div className="pause-line">
          <span className="entry-name">{title}</span>
          {data && data.total > 1 && <Confirm />}
        </div>
        {data?.items.map((pause) => (
          <div key={pause.id} className="pause-line" data-pause={pause.name}>
            <Pause pause={pause} />
            <Confirm pause={pause} />
          </div>
        ))}
        {data && <ShowMore list={data} limit={limit} onChange={setLimit} />}
        {error && <ErrorNote error={error} />}
      </div>
    </li>
  );
}

function Pause({ pause }: { pause: LongPauseOut }) {
  return (
    <span className="wrap">
      <Link className="link" to={subjectPath(pause) ?? "/"}>
        {pause.name}
      </Link>{" "}
      <span className="dim">
        {pause.kind === "silence" ? "silence, began" : `${pause.kind}, paused`}{" "}
        <RelTime at={pause.since} />
        {pause.until && (
          <>
            , ends <RelTime at={pause.until} />
          </>
        )}
      </span>
    </span>
  );
}

/** Confirms one pause or, without `pause`, all of them. */
function Confirm({ pause }: { pause?: LongPauseOut }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const confirm = useMutation({
    mutationFn: () => confirmPauses(pause ? { ids: [pause.id] } : { all: true }),
    onSuccess: focusPage,
    onError: (error) => showFailure("Could not confirm", error),
    onSettled: () => client.invalidateQueries({ queryKey: ATTENTION }),
  });
  return (
    <Guarded reason={refusal("acknowledge")}>
      {(disabled) => (
        <Button
          variant="default"
          disabled={disabled}
          loading={confirm.isPending}
          aria-label={pause && `This is intended: ${pause.name}`}
          onClick={() => confirm.mutate()}
        >
          {pause ? "This is intended" : "All are intended"}
        </Button>
      )}
    </Guarded>
  );
}
