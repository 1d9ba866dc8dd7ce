import { IconBellOff } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { channelsQuery } from "./queries";

/** Says so where no channel is notified by default: then a failure may reach nobody. */
export function NobodyIsTold() {
  const channels = useQuery({ ...channelsQuery(), retry: false }).data?.items;
  if (!channels || channels.some((one) => one.enabled && one.default)) return null;
  const [why, cure] = channels.some((one) => one.enabled)
    ? [
        "There is no default channel, so only those that a rule or a monitor names are notified.",
        "Choose one",
      ]
    : channels.length > 0
      ? ["All channels are switched off.", "Switch one on"]
      : ["There is no channel.", "Add one"];
  return (
    <div className="note warn">
      <IconBellOff size={17} className="tone-warn" aria-hidden="true" />
      <div>
        <strong>Nobody will be notified when something fails.</strong> {why}{" "}
        <Link className="link" to={channels.length > 0 ? "/channels" : "/channels/new"}>
          {cure}
        </Link>
      </div>
    </div>
  );
}
