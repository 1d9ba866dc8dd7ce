import { QueryClient, QueryObserver } from "@tanstack/react-query";
import { expect, test, vi } from "vitest";
import { refetchAfterEvent } from "./refetch";

test("events during a request cause one more request after it", async () => {
  const client = new QueryClient();
  const queryKey = ["job"];
  const queryFn = vi.fn().mockResolvedValueOnce("failing").mockResolvedValue("recovered");
  const unsubscribe = new QueryObserver(client, { queryKey, queryFn }).subscribe(() => {});

  refetchAfterEvent(client, { queryKey });
  refetchAfterEvent(client, { queryKey });

  await vi.waitFor(() => expect(client.getQueryData(queryKey)).toBe("recovered"));
  expect(queryFn).toHaveBeenCalledTimes(2);
  unsubscribe();
});
