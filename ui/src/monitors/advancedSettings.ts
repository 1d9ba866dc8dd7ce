/** The settings that few monitors need: field, label, description, default. */
export const ADVANCED_SETTINGS = [
  ["early", "Early tolerance", "How early a success may arrive.", "10% of the interval, up to 5m"],
  ["clock_change_grace", "Daylight saving grace", "Extra time when the clocks change.", "1h"],
  ["outage_after", "Outage threshold", "Longer Tocsin outages excuse missed pings.", "30s"],
  ["outage_wait", "Wait after outage", "Minimum time before alerts resume.", "5m"],
  ["reopen_within", "Reopen window", "A new failure this soon reopens the incident.", "10m"],
  ["reopen_quiet", "Reopen cooldown", "Minimum time between reopen notifications.", "30m"],
  ["max_reports", "Maximum reports", "Older reports are deleted.", "1000"],
  ["retention", "Retention", "For reports and health history.", "Server default (30d)"],
] as const;

export type AdvancedSetting = (typeof ADVANCED_SETTINGS)[number][0];

/** Builds an object with one value per advanced setting. */
export function mapAdvancedSettings<T>(
  getValue: (field: AdvancedSetting) => T,
): Record<AdvancedSetting, T> {
  return Object.fromEntries(ADVANCED_SETTINGS.map(([field]) => [field, getValue(field)])) as Record<
    AdvancedSetting,
    T
  >;
}
