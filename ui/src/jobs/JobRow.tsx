import { IconDots } from "@tabler/icons-react";
import { memo } from "react";
import { SilenceMark } from "../alerts/Silenced";
import type { ActiveSilenceOut, JobOut, JobRecentOut } from "../api/schema";
import { NameLink } from "../components/NameLink";
import { RecentResults } from "../components/RecentResults";
import { RowCheckbox } from "../components/RowCheckbox";
import { StateMark, StatusBadge } from "../components/State";
import { RelTime } from "../components/Time";
import { rowStyle } from "../components/WindowRows";
import { hrefOf } from "../lib/namespace";
import { percent } from "../lib/text";
import { formatMillis } from "../lib/time";
import { jobTitle } from "./title";

export interface RowHandlers {
  toggle: (job: JobOut) => void;
  tag: (tag: string) => void;
  menu: (job: JobOut, button: HTMLElement) => void;
}

export function jobPath(job: JobOut): string {
  return `/jobs/${encodeURIComponent(job.name)}`;
}

interface Props {
  job: JobOut;
  recent: JobRecentOut | undefined;
  silence: ActiveSilenceOut | undefined;
  index: number;
  selected: boolean;
  current: boolean;
  phone: boolean;
  top: number;
  height: number;
  handlers: RowHandlers;
}

/**
 * A row of the job list. It uses plain elements, because scrolling creates hundreds of rows and
 * Mantine components render ten times slower.
 */
export const JobRow = memo(function JobRow(props: Props) {
  const { job, recent, silence, index, selected, current, phone, top, height, handlers } = props;
  return (
    <div
      role="row"
      aria-rowindex={index + 2}
      className="vrow jobs-grid"
      style={rowStyle({ top, height })}
      data-current={current || undefined}
      data-selected={selected}
      data-job={job.name}
    >
      <span role="cell">
        <RowCheckbox
          checked={selected}
          onChange={() => handlers.toggle(job)}
          label={`Select ${jobTitle(job)}`}
        />
      </span>
      {phone ? (
        <>
          <div className="cut" role="cell">
            <Name job={job} silence={silence} handlers={handlers} />
            <div className="cut dim small">{job.schedule.description}</div>
          </div>
          <div className="right" style={{ width: 92 }} role="cell">
            {recent && <RecentResults executions={recent.executions} slots={14} />}
            <RelTime at={job.next_fire_at} none="not scheduled" />
          </div>
        </>
      ) : (
        <Cells job={job} recent={recent} silence={silence} handlers={handlers} />
      )}
    </div>
  );
});

function Cells({
  job,
  recent,
  silence,
  handlers,
}: Pick<Props, "job" | "recent" | "silence" | "handlers">) {
  const last = job.last_execution;
  return (
    <>
      <div className="cut" role="cell">
        <Name job={job} silence={silence} handlers={handlers} />
      </div>
      <span className="dim two-lines" role="cell" data-tip={job.schedule.description}>
        {job.schedule.description}
      </span>
      <span className="num" role="cell">
        <RelTime at={job.next_fire_at} none="none" />
        {job.skipped_fire_at && <div className="dim small">skips one</div>}
        {job.paused_until && (
          <div className="dim small">
            resumes <RelTime at={job.paused_until} />
          </div>
        )}
      </span>
      <span role="cell">{recent && <RecentResults executions={recent.executions} />}</span>
      <span
        role="cell"
        className={`right num${(recent?.success_ratio ?? 1) < 0.9 ? " tone-bad" : ""}`}
      >
        {percent(recent?.success_ratio)}
      </span>
      <span className="right num wide" role="cell">
        {formatMillis(recent?.duration_ms.p95)}
      </span>
      <span className="wide cut last" role="cell">
        {last ? (
          <>
            <StateMark state={last.state} />
            <a className="name dim" href={hrefOf(`/executions/${last.id}`)}>
              <RelTime at={last.fire_time} />
            </a>
          </>
        ) : (
          <span className="dim">no results yet</span>
        )}
      </span>
      <span role="cell">
        <button
          type="button"
          className="icon-button"
          aria-label={`Actions for ${jobTitle(job)}`}
          aria-haspopup="menu"
          onClick={(event) => handlers.menu(job, event.currentTarget)}
        >
          <IconDots size={16} aria-hidden="true" />
        </button>
      </span>
    </>
  );
}

function Name({ job, silence, handlers }: Pick<Props, "job" | "silence" | "handlers">) {
  return (
    <>
      <div className="name-line">
        {job.status !== "active" && <StatusBadge status={job.status} />}
        <SilenceMark silence={silence} />
        <NameLink className="job-name" name={jobTitle(job)} href={hrefOf(jobPath(job))} />
      </div>
      <div className="cut small">
        {job.tags.slice(0, 3).map((tag) => (
          <span key={tag}>
            <button
              type="button"
              className="tag"
              tabIndex={-1}
              onClick={() => handlers.tag(tag)}
              aria-label={`Filter by tag ${tag}`}
            >
              {tag}
            </button>{" "}
          </span>
        ))}
        <span className="dim">{job.description}</span>
      </div>
    </>
  );
}
