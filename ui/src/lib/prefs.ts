import { useSyncExternalStore } from "react";
import { LOCAL_ZONE } from "./time";

const ZONE_KEY = "tocsin.zone";
const listeners = new Set<() => void>();
let zone = loadZone();

function loadZone(): string {
  try {
    const stored = localStorage.getItem(ZONE_KEY);
    if (stored && isZone(stored)) return stored;
  } catch {
    // If localStorage is unavailable, use the browser's time zone.
  }
  return LOCAL_ZONE;
}

export function isZone(name: string): boolean {
  try {
    new Intl.DateTimeFormat("en", { timeZone: name });
    return true;
  } catch {
    return false;
  }
}

/** Sets and saves the time zone in which all times are shown. */
export function setZone(name: string): void {
  zone = name;
  try {
    localStorage.setItem(ZONE_KEY, name);
  } catch {
    // If localStorage is unavailable, the choice lasts until the page is reloaded.
  }
  for (const listener of listeners) listener();
}

/** The zone that times are shown in. */
export function useZone(): string {
  return useSyncExternalStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => zone,
    () => zone,
  );
}

let zones: string[] | undefined;

/** The zones that browsers list under a former name. */
const RENAMED: Record<string, string> = {
  "Africa/Asmera": "Africa/Asmara",
  "America/Coral_Harbour": "America/Atikokan",
  "America/Godthab": "America/Nuuk",
  "Asia/Calcutta": "Asia/Kolkata",
  "Asia/Katmandu": "Asia/Kathmandu",
  "Asia/Rangoon": "Asia/Yangon",
  "Asia/Saigon": "Asia/Ho_Chi_Minh",
  "Atlantic/Faeroe": "Atlantic/Faroe",
  "Europe/Kiev": "Europe/Kyiv",
  "Pacific/Enderbury": "Pacific/Kanton",
  "Pacific/Ponape": "Pacific/Pohnpei",
  "Pacific/Truk": "Pacific/Chuuk",
};

/** All time zones that the browser supports, including UTC. */
export function allZones(): string[] {
  const present = () => Intl.supportedValuesOf("timeZone").map((name) => RENAMED[name] ?? name);
  zones ??= [...new Set(["UTC", ...present().sort()])];
  return zones;
}

const SINGLE_KEYS_KEY = "tocsin.single-keys";

/**
 * Whether single-key shortcuts are enabled. WCAG 2.1.4 requires a way to turn them off, because
 * speech input and accidental key presses trigger them.
 */
export const singleKeys = {
  get(): boolean {
    try {
      return localStorage.getItem(SINGLE_KEYS_KEY) !== "off";
    } catch {
      return true;
    }
  },

  set(on: boolean): void {
    try {
      localStorage.setItem(SINGLE_KEYS_KEY, on ? "on" : "off");
    } catch {
      // If localStorage is unavailable, the shortcuts stay enabled.
    }
  },
};
