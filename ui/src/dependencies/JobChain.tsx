import { useQuery } from "@tanstack/react-query";
import { Fragment } from "react";
import { Link } from "react-router";
import type { JobOut, ParentOut } from "../api/schema";
import { pagePath } from "../lib/paths";
import { formatPeriod } from "../periods/states";
import { groupEntries } from "../work/entries";
import { choicesQuery } from "../work/requests";
import { Chain } from "./Chain";
import { chainQuery, dependenciesQuery } from "./query";
import "./chain.css";

type Relative = Pick<ParentOut, "id" | "name"> & Partial<Pick<ParentOut, "kind" | "on">>;

/** A job's chain, with its parents and children in words, which includes those that are not drawn. */
export function JobChain({ job }: { job: JobOut }) {
  const {
    parents = [],
    children = [],
    more_children,
    fire_time,
  } = useQuery(dependenciesQuery(job)).data ?? {};
  const drawn = useQuery(chainQuery("job", job.id)).data?.members;
  const enabled = children.length > 0;
  const { data: choices = [] } = useQuery({ ...choicesQuery(job.id), enabled });
  // A run that only waits for its parent's repair is shown as waiting.
  const undone = choices.filter(({ period }) => period.status !== "in_progress");
  const footer = drawn && parents.length + children.length > 0 && (
    <dl className="facts chain-facts">
      {parents.length > 0 && (
        <>
          <dt>Waits for</dt>
          <dd data-testid="parents">
            <Names relatives={parents} />
            {job.wait && <span className="dim">, for up to {job.wait}</span>}
          </dd>
          {fire_time && parents.length > 1 && (
            <Pairing job={job} time={fire_time} parents={parents} />
          )}
        </>
      )}
      {children.length > 0 && (
        <>
          <dt>Needed by</dt>
          <dd data-testid="children">
            <Names relatives={children} />
            {more_children && " and more"}
          </dd>
        </>
      )}
    </dl>
  );
  return (
    <Chain
      kind="job"
      id={job.id}
      undone={new Map(groupEntries(undone).map((group) => [group[0].job_id, group.length]))}
      footer={footer}
    />
  );
}

/** Which run of each parent one of the job's coming runs waits for. */
function Pairing({
  job,
  time,
  parents,
}: {
  job: JobOut;
  time: string;
  parents: readonly ParentOut[];
}) {
  const zone = (job.inherited_schedule ?? job.schedule).timezone;
  const format = (at: string) => formatPeriod(at, zone);
  const paired = parents.flatMap(({ name, fire_time }) =>
    fire_time ? `${name} of ${format(fire_time)}` : [],
  );
  if (paired.length === 0) return null;
  return (
    <>
      <dt>Uses</dt>
      <dd data-testid="pairing">
        The run of {format(time)} {zone} waits for {paired.join(", ")}.
      </dd>
    </>
  );
}

function Names({ relatives }: { relatives: readonly Relative[] }) {
  return relatives.map(({ id, name, kind = "job", on }, index) => (
    <Fragment key={`${kind}/${name}`}>
      {index > 0 && ", "}
      {id ? (
        <Link className="link" to={pagePath({ kind, id })}>
          {name}
        </Link>
      ) : (
        name
      )}
      {on === "missed" && <span className="dim"> (runs only if that is missed)</span>}
    </Fragment>
  ));
}
