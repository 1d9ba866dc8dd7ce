import { infiniteQueryOptions } from "@tanstack/react-query";
import { parse } from "lossless-json";
import { fetchJson } from "./client";
import type { ListOf } from "./queries";

interface AuditEntity {
  type: string;
  id: string | null;
  name: string;
}

export interface AuditOut {
  id: string;
  at: string;
  actor: AuditEntity;
  action: string;
  subject: AuditEntity;
  namespace?: string;
  address?: string | null;
  [more: string]: unknown;
}

export const auditQuery = () =>
  infiniteQueryOptions({
    queryKey: ["audit"],
    queryFn: ({ pageParam }) =>
      fetchJson<ListOf<AuditOut>>(
        "GET",
        `/api/v1/audit?limit=100${pageParam ? `&cursor=${encodeURIComponent(pageParam)}` : ""}`,
        undefined,
        // Lossless parsing preserves large numbers in job definitions.
        parse,
        // Send no namespace: entries about nodes and global keys belong to none.
        null,
      ),
    initialPageParam: null as string | null,
    getNextPageParam: (page) => page.next_cursor,
  });
