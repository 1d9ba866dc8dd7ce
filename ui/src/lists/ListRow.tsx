import { IconDots } from "@tabler/icons-react";
import { memo, type ReactNode, type RefObject } from "react";
import { SilenceMark } from "../alerts/Silenced";
import type { ActiveSilenceOut } from "../api/schema";
import { type Condition, HealthBadge } from "../components/HealthBadge";
import { NameLink } from "../components/NameLink";
import { RowCheckbox } from "../components/RowCheckbox";
import { RelTime, useTicking } from "../components/Time";
import { type RowPosition, rowStyle } from "../components/WindowRows";
import { serverTime } from "../lib/clock";
import { hrefOf } from "../lib/namespace";
import { useZone } from "../lib/prefs";
import { healthTone } from "../monitors/labels";
import { RecentResults } from "./RecentResults";
import { withoutOwnZone } from "./schedule";
import type { Recent } from "./useRecent";

export interface Listed {
  id: string;
  name: string;
  tags: readonly string[];
}

/** What a row shows of a job or monitor. */
export interface RowContent {
  title: string;
  path: string;
  health: string;
  condition: Condition | null | undefined;
  /** Says in words why it is not simply up. Otherwise it is empty, and `note` is shown. */
  cause: (zone: string, now: number) => string;
  error?: string | null;
  note: ReactNode;
  /** Shown in place of the next run and the schedule, whatever the health. */
  caveat?: string;
  nextAt: string | null;
  schedule: string;
  /** The time zone that `schedule` may name. */
  timezone: string | undefined;
}

export interface RowHandlers<T> {
  toggle: (item: T) => void;
  tag: (tag: string) => void;
  menu?: (item: T, button: HTMLElement) => void;
}

interface Props<T> extends RowPosition {
  noun: string;
  item: T;
  describe: (item: T) => RowContent;
  recent: Recent | undefined;
  silence: ActiveSilenceOut | undefined;
  selected: boolean;
  current: boolean;
  phone: boolean;
  /** A ref, so that new handlers do not render the rows again. */
  handlers: RefObject<RowHandlers<T>>;
}

/** It uses plain elements: scrolling creates hundreds of rows, and Mantine's are ten times slower. */
function Row<T extends Listed>(props: Props<T>) {
  const { noun, item, recent, phone, handlers } = props;
  const content = props.describe(item);
  const { title, health, schedule } = content;
  const zone = useZone();
  return (
    <div
      role="row"
      aria-rowindex={props.index + 2}
      className="vrow list-grid"
      style={rowStyle(props)}
      data-current={props.current || undefined}
      data-selected={props.selected}
      {...{ [`data-${noun}`]: item.name }}
    >
      <span role="cell">
        <RowCheckbox
          checked={props.selected}
          onChange={() => handlers.current.toggle(item)}
          label={`Select ${noun === "job" ? title : item.name}`}
        />
      </span>
      <span role="cell" className="list-health">
        <HealthBadge health={health} condition={content.condition} />
      </span>
      <div role="cell" className="list-name">
        <div className="name-line">
          <SilenceMark silence={props.silence} />
          <NameLink name={title} href={hrefOf(content.path)} />
          {!phone && (
            <span className="cut name-tags">
              {item.tags.slice(0, 3).map((tag) => (
                <button
                  key={tag}
                  type="button"
                  className="tag"
                  tabIndex={-1}
                  onClick={() => handlers.current.tag(tag)}
                  aria-label={`Filter by tag ${tag}`}
                >
                  {tag}
                </button>
              ))}
            </span>
          )}
        </div>
        <Cause content={content} />
      </div>
      <span role="cell" className="num list-success">
        {phone && recent?.lastSuccessAt && "Last success "}
        {recent && <RelTime at={recent.lastSuccessAt} none={phone ? "No success" : "none"} />}
      </span>
      {content.caveat ? (
        <div role="cell" className="list-next list-caveat dim" data-tip={schedule}>
          {content.caveat}
        </div>
      ) : (
        <div role="cell" className="num list-next">
          {phone && content.nextAt && "Next "}
          <RelTime at={content.nextAt} none={phone ? "No next run" : "none"} />
          {!phone && (
            <div className="cut dim small" data-tip={schedule}>
              {withoutOwnZone(schedule, content.timezone, zone)}
            </div>
          )}
        </div>
      )}
      <span role="cell" className="list-results">
        {recent && <RecentResults results={recent.results} slots={phone ? 10 : 20} />}
      </span>
      {!phone && handlers.current.menu && (
        <span role="cell">
          <button
            type="button"
            className="icon-button"
            aria-label={`Actions for ${title}`}
            aria-haspopup="menu"
            onClick={(event) => handlers.current.menu?.(item, event.currentTarget)}
          >
            <IconDots size={16} aria-hidden="true" />
          </button>
        </span>
      )}
    </div>
  );
}

export const ListRow = memo(Row) as typeof Row;

function Cause({ content }: { content: RowContent }) {
  const { health, condition, error, note } = content;
  const zone = useZone();
  const cause = useTicking(() => content.cause(zone, serverTime.now()));
  const hasFailedInPause = health === "paused" && Boolean(condition?.summary);
  const tone = hasFailedInPause ? "warn" : healthTone(health);
  const isTrouble = tone === "bad" || tone === "warn";
  const [first] = condition?.warnings ?? [];
  const warning = first && (first.cause ?? first.title);
  if (warning && !isTrouble) {
    return (
      <div className="list-cause tone-warn" data-tip={warning}>
        {warning}
      </div>
    );
  }
  return (
    <div className="list-cause dim" data-tip={error ?? undefined}>
      <span className={isTrouble ? `tone-${tone}` : undefined}>{cause}</span>
      {cause && (error || (note && !isTrouble)) && " · "}
      {error || (!isTrouble && note)}
    </div>
  );
}
