const canonicalNames = new Map<string, string>();

/** The browser's name for a zone, which may have several: `Asia/Kolkata` and `Asia/Calcutta`. */
function canonicalName(zone: string): string {
  let name = canonicalNames.get(zone);
  if (name === undefined) {
    try {
      name = new Intl.DateTimeFormat("en", { timeZone: zone }).resolvedOptions().timeZone;
    } catch {
      name = zone; // The server may know a zone that the browser does not.
    }
    canonicalNames.set(zone, name);
  }
  return name;
}

/** A schedule's description without its time zone, if that is the one that times are shown in. */
export function withoutOwnZone(description: string, zone: string | undefined, own: string): string {
  if (!zone || canonicalName(zone) !== canonicalName(own)) return description;
  return description.replace(`, ${zone}`, "").replace(` (${zone})`, "");
}
