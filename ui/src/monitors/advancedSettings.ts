import { NUMBER, type PlainField, TEXT } from "../forms/plainFields";

const DURATION = { ...TEXT, isDuration: true };

function setting<Stored>(
  kind: PlainField<string, Stored>,
  label: string,
  description: string,
  placeholder: string,
) {
  return { isDuration: false, ...kind, label, description, placeholder };
}

/**
 * The settings that few monitors need. A row gives its field an input in the editor's "Advanced"
 * section, and a line on the monitor's page while it is set. The placeholder names the default.
 */
export const ADVANCED_SETTINGS = {
  early: setting(
    DURATION,
    "Early tolerance",
    "How early a success may arrive.",
    "10% of the interval, up to 5m",
  ),
  clock_change_grace: setting(
    DURATION,
    "Daylight saving grace",
    "Extra time when the clocks change.",
    "1h",
  ),
  outage_after: setting(
    DURATION,
    "Outage threshold",
    "Longer Tocsin outages excuse missed pings.",
    "30s",
  ),
  outage_wait: setting(
    DURATION,
    "Wait after outage",
    "If empty, a run due within 1h is awaited.",
    "5m",
  ),
  reopen_within: setting(
    DURATION,
    "Reopen window",
    "A new failure this soon reopens the incident.",
    "10m",
  ),
  reopen_quiet: setting(
    DURATION,
    "Reopen cooldown",
    "Minimum time between reopen notifications.",
    "30m",
  ),
  max_reports: setting(NUMBER, "Maximum reports", "Older reports are deleted.", "1000"),
  retention: setting(
    DURATION,
    "Retention",
    "For reports and health history.",
    "Server default (30d)",
  ),
};

export const ADVANCED_FIELDS = Object.keys(ADVANCED_SETTINGS) as (keyof typeof ADVANCED_SETTINGS)[];
