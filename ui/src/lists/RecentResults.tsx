import { type MouseEvent, memo } from "react";
import { useNavigate } from "react-router";
import { useZone } from "../lib/prefs";
import { barPaths, describeBar, describeResults, HEIGHT, STEP } from "../lib/resultBars";
import type { Recent } from "./useRecent";

/**
 * A bar chart of recent results, oldest on the left. Height shows duration; failures
 * have full height, and skipped runs are hollow. A list shows dozens of these, so bars are not
 * separate elements: tooltips and clicks find the result from the pointer's position.
 */
export const RecentResults = memo(function RecentResults({
  results,
  slots,
}: {
  results: Recent["results"];
  slots: number;
}) {
  const zone = useZone();
  const navigate = useNavigate();
  const shown = results.slice(0, slots).reverse();
  const at = (event: MouseEvent<SVGSVGElement>) => {
    const box = event.currentTarget.getBoundingClientRect();
    const slot = Math.floor(((event.clientX - box.left) / box.width) * slots);
    return shown[slot - (slots - shown.length)];
  };
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the row's page has the same links
    <svg
      className="strip"
      viewBox={`0 0 ${slots * STEP} ${HEIGHT}`}
      width={slots * STEP}
      height={HEIGHT}
      role="img"
      aria-label={describeResults(shown)}
      data-tip=""
      onPointerMove={(event) => {
        const result = at(event);
        event.currentTarget.dataset.tip = result ? describeBar(result, zone) : "";
      }}
      onClick={(event) => {
        const result = at(event);
        if (result) void navigate(result.path);
      }}
    >
      {barPaths(shown, slots).map(([tone, path]) => (
        <path key={tone} className={`bar-${tone}`} d={path} />
      ))}
    </svg>
  );
});
