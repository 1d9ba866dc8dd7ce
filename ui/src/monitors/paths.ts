/** The route of a monitor's page. */
export function monitorPath(monitor: { name: string }): string {
  return `/monitors/${encodeURIComponent(monitor.name)}`;
}
