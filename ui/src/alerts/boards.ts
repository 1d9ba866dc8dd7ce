import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { BoardOut } from "../api/schema";
import type { Resource } from "../forms";
import { optionalText } from "../lib/fields";

export const BOARD_DAYS = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

type BoardForm = Omit<BoardOut, "version" | "created_at" | "updated_at" | "error">;

export const boardsQuery = queryOptions({
  queryKey: ["boards"],
  queryFn: ({ signal }) => unwrap(api.GET("/api/v1/boards", { signal })),
  refetchInterval: 5_000,
});

export function newBoard(channel: string, timezone: string): BoardForm {
  const empty = { name: "", title: "", window: "", every: "", tags: [] };
  return { ...empty, channel, timezone, days: BOARD_DAYS, enabled: true };
}

export const BOARD: Resource<BoardForm, BoardOut> = {
  noun: "board",
  path: "/boards",
  queryKey: "boards",
  toForm: ({ name, title, channel, window, timezone, days, tags, every, enabled }) => {
    return { name, title, channel, window, timezone, days, tags, every, enabled };
  },
  toBody: (form) => ({
    ...form,
    name: form.name.trim(),
    title: optionalText(form.title),
    window: optionalText(form.window),
    every: optionalText(form.every),
    days: form.days.toSorted((a, b) => BOARD_DAYS.indexOf(a) - BOARD_DAYS.indexOf(b)),
  }),
  deletion: "Messages that were already posted stay in Slack, and are no longer updated.",
};
